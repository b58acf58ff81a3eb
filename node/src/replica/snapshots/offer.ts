/** Decides, with the core, whether a snapshot that a peer offers is wanted. */
import { type NodeId, whyImpossible } from "../../raft/index.ts";
import type { CoreLoop } from "../core-loop.ts";
import type { IncomingSnapshot } from "../ports.ts";

/** The core hears of a snapshot as of any word of a leader, then decides whether it is wanted. */
export function isSnapshotWanted(
  loop: CoreLoop,
  self: NodeId,
  { from, term, metadata }: IncomingSnapshot,
): boolean {
  // No leader has one of a later term, and a log after it could never be opened again.
  if (metadata.term > term) return false;
  const message = { type: "installSnapshot", from, to: self, term, snapshot: metadata } as const;
  if (whyImpossible(loop.status, message) !== null) return false;
  loop.input({ type: "message", message, mayLie: true });
  loop.step();
  const { leader, commitIndex, term: current } = loop.status;
  return leader === from && current === term && metadata.index > commitIndex;
}
