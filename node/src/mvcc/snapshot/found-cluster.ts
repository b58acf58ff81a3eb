/** Makes the state of another cluster that of a new one. */
import { EVENT_BLOCK_FORMAT, eventKey, type Revision } from "../../kv/index.ts";
import { type Configuration, encodeConfiguration } from "../../raft/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import { StateMachine } from "../apply/state-machine.ts";
import { decodeRow } from "../decoding.ts";
import type { Engine } from "../engine.ts";
import { corrupt } from "../errors.ts";
import {
  CONFIGURATION_KEY,
  decodeStats,
  encodeConfigurationRow,
  encodeStats,
  STATS_KEY,
} from "../meta.ts";

export interface NewCluster {
  readonly configuration: Configuration;
  /** Ahead of every revision that clients of the old cluster have seen. */
  readonly revision: Revision;
}

/**
 * Everything before the new revision counts as compacted; the store removes it when it runs.
 * Durable when it returns. @throws StorageError
 */
export function foundCluster(
  engine: Engine,
  { configuration, revision }: NewCluster,
): StateSummary {
  const [row] = engine.getMany([STATS_KEY]);
  if (row === undefined) throw corrupt(engine.path, "there is no state");
  const stats = decodeRow({ path: engine.path, key: STATS_KEY }, row, decodeStats);
  const members = encodeConfiguration(configuration);
  const batch = engine.createBatch();
  const window = { revision, compactRevision: revision, retainedRevision: revision };
  batch.put(STATS_KEY, encodeStats({ ...stats, ...window }));
  batch.put(CONFIGURATION_KEY, encodeConfigurationRow(stats.appliedIndex, members));
  // A block without events: the latest block always has the latest revision.
  batch.put(eventKey({ revision, sub: 0 }), Uint8Array.of(EVENT_BLOCK_FORMAT));
  engine.write(batch, { sync: true });
  return StateMachine.open(engine).summary;
}
