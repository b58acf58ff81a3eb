/** How shard 0 queues decisions for the other shards (shard/ledger.ts). */
import { ledgerOf, participantOf } from "../shard/ledger.ts";
import type { Decision, Ledger, Participant } from "../types.ts";
import { type EffectSink, nextRevision, type StateView } from "./state.ts";

export interface Applying {
  readonly view: StateView;
  readonly sink: EffectSink;
}

export function changeLedger({ view, sink }: Applying, change: Partial<Ledger>): void {
  sink.changeSettings({ ...view.settings, ledger: { ...ledgerOf(view.settings), ...change } });
}

/**
 * Stores changes to what shard 0 knows of other shards.
 * @param changes by shard number
 */
export function changeParticipants(
  to: Applying,
  changes: ReadonlyMap<number, Partial<Participant>>,
): void {
  const { settings } = to.view;
  const length = Math.max(ledgerOf(settings).participants.length - 1, ...changes.keys()) + 1;
  const participants = Array.from({ length }, (_, shard) => ({
    ...participantOf(settings, shard),
    ...changes.get(shard),
  }));
  changeLedger(to, { participants });
}

/**
 * Takes the next revision for a change on several shards.
 * @param decisions what each of the other shards must do at that revision, by shard number
 * @param applyOwn makes shard 0's changes, if it has any
 */
export function decide(
  to: Applying,
  decisions: ReadonlyMap<number, Decision>,
  applyOwn?: () => void,
): void {
  const { view, sink } = to;
  const revision = nextRevision(view);
  applyOwn?.();
  if (view.revision < revision) sink.skipTo(revision, { keepsHistory: true });
  for (const [shard, decision] of decisions) {
    sink.enqueue(shard, { revision, after: participantOf(view.settings, shard).latest, decision });
  }
  const changes = Array.from(decisions.keys(), (shard) => [shard, { latest: revision }] as const);
  if (changes.length > 0) changeParticipants(to, new Map(changes));
}
