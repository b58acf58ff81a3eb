/** Runs a scenario under write load, measures its impact on clients, and checks for lost writes. */
import assert from "node:assert/strict";
import { Load, WRITERS } from "./load.test-kit.ts";
import type { Stage } from "./stage.test-kit.ts";
import type { Store } from "./store.test-kit.ts";
import { timed } from "./waiting.test-kit.ts";

export interface UnderLoad {
  /** Writes that were rejected, or whose outcome the client doesn't know. */
  readonly failed: number;
  /** The number of elections, measured as the increase of the Raft term. */
  readonly elections: number;
  readonly stats: Readonly<Record<string, number | string>>;
}

export interface Scenario {
  /** Kubernetes nodes that are about to fail, so the load's pod must avoid them. */
  readonly awayFrom?: readonly string[];
  /** Whether this is planned maintenance. If so, non-retrying clients run too and must succeed. */
  readonly isPlanned?: boolean;
  /** The scenario's action. It must return only when the store is healthy again. */
  readonly act: (load: Load) => Promise<void>;
}

/** Asserts at most one failed write per writer, and two elections (one may be a split vote). */
export function assertShortLoss({ elections, failed }: UnderLoad): void {
  assert.ok(elections <= 2, `${elections} elections`);
  assert.ok(failed <= WRITERS, `${failed} writes failed, of ${WRITERS} under way`);
}

/** Makes a change while the load runs, and reports what its writers saw. */
export async function observeChange(
  store: Store,
  load: Load,
  change: () => Promise<void>,
): Promise<UnderLoad> {
  // Discard the load's statistics so far, so that only the effects of the change are measured.
  await load.progresses();
  await load.window();
  const termBefore = await store.term();
  const { seconds } = await timed(change);
  await load.progresses();
  const window = await load.window();
  const elections = (await store.term()) - termBefore;
  return {
    failed: window.rejected + window.unknown,
    elections,
    stats: {
      "took s": seconds,
      "unknown outcomes": window.unknown,
      "rejected writes": window.rejected,
      "longest write gap ms": window.longestGapMs,
      "write unavailability ms": window.unavailableMs,
      elections,
    },
  };
}

/** Runs a change under load. Fails if a write is lost, or an ordinary client sees an error. */
export async function underLoad(
  stage: Stage,
  store: Store,
  { awayFrom = [], isPlanned = false, act }: Scenario,
): Promise<UnderLoad> {
  const load = await Load.start(store, { image: stage.images.client, awayFrom, isPlanned });
  const observed = await observeChange(store, load, () => act(load));
  const { acknowledged, ordinary } = await load.verify();
  const stats = {
    ...observed.stats,
    "writes acknowledged and verified": acknowledged,
    "lost writes": 0,
    ...(isPlanned ? { "requests without retries": ordinary.requests } : {}),
  };
  return { ...observed, stats };
}
