/**
 * Builds a later state from a state and the log entries after it, without a running node. It reads
 * no clock, so a lease expires only where an entry says so, however long the replay takes.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Entry } from "../../raft/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import type { Engine } from "../engine.ts";
import { corrupt } from "../errors.ts";
import { StateMachine } from "./state-machine.ts";

/** Matches no command header, so that no results are collected. */
const NO_ORIGIN = -1;

/**
 * Returns the entries after the applied index of `state`, as many as fit in memory at once, or null
 * to end the replay.
 */
export type NextEntries = (
  state: StateSummary,
) => Iterable<Entry> | null | Promise<Iterable<Entry> | null>;

/**
 * Applies entries to the state in `engine` until `next` returns null.
 * @returns a summary of the resulting state, which is durable
 * @throws StorageError CORRUPT if the state fails a hash check in the log; NEWER_VERSION, DISK_FULL
 */
export async function replay(engine: Engine, next: NextEntries): Promise<StateSummary> {
  const state = StateMachine.open(engine);
  for (;;) {
    const entries = await next(state.summary);
    if (entries === null) break;
    const { divergence } = state.apply(entries, NO_ORIGIN);
    if (divergence !== null) {
      throw corrupt(engine.path, `the state differs from the others' at entry ${divergence.index}`);
    }
    // Native buffers are freed, and signals are handled, only between turns of the event loop.
    await nextTurn();
  }
  state.sync();
  return state.summary;
}
