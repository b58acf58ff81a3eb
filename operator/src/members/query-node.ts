/** Queries one node's state within a time limit. A node that doesn't respond is `unreachable`. */
import { KVClientError, type KVStoreClient } from "@kvcluster/client";
import type { ClusterStatus, Readiness } from "@kvcluster/protocol";
import type { NodeView } from "../model/index.ts";

/** The timeout of each of two rounds: first readiness, then a member's status and version. */
const ROUND_TIMEOUT_MS = 1_500;

/** The timeout of a shard map query. It exceeds the 2 s that a node waits for other shards. */
const SHARDS_TIMEOUT_MS = 5_000;

export interface QueryOptions {
  /** Whether the leader is also queried for the shard map. */
  readonly withShards?: boolean;
  /** Whether the leader is also queried for the backup status. */
  readonly withBackup?: boolean;
  /** Whether the leader is also queried for the users and roles. */
  readonly withUsers?: boolean;
}

export async function queryNode(
  pod: string,
  client: KVStoreClient,
  { withShards = false, withBackup = false, withUsers = false }: QueryOptions = {},
): Promise<NodeView> {
  let readiness: Readiness;
  try {
    readiness = await client.readiness({ timeoutMs: ROUND_TIMEOUT_MS });
  } catch (error) {
    return { pod, type: "unreachable", why: describe(error) };
  }
  if (readiness.node !== pod) {
    // Treat the pod as unreachable if another node responds, since pod IP addresses are reused.
    return { pod, type: "unreachable", why: `node "${readiness.node}" responds at its address` };
  }
  const hasMap = withShards && readiness.role === "leader" && readiness.leader !== null;
  const hasUsers = withUsers && readiness.role === "leader";
  // Only the cluster status is needed to manage members, so the other queries may fail.
  const [status, own, shards, backup, users, roles] = await Promise.all([
    queryStatus(readiness, client),
    client.status({ timeoutMs: ROUND_TIMEOUT_MS }).catch(toNull),
    hasMap ? client.admin.shards({ timeoutMs: SHARDS_TIMEOUT_MS }).catch(toNull) : null,
    withBackup && readiness.role === "leader"
      ? client.admin.backupStatus({ timeoutMs: SHARDS_TIMEOUT_MS }).catch(toNull)
      : null,
    hasUsers ? client.admin.users({ timeoutMs: ROUND_TIMEOUT_MS }).catch(toNull) : null,
    hasUsers ? client.admin.roles({ timeoutMs: ROUND_TIMEOUT_MS }).catch(toNull) : null,
  ]);
  const reasons = typeof status === "string" ? [...readiness.reasons, status] : readiness.reasons;
  return {
    pod,
    type: "responded",
    phase: readiness.phase,
    isReady: readiness.ready || readiness.detached === true,
    ...(readiness.detached === true ? { isDetached: true } : {}),
    ...(readiness.missesShards === true ? { missesShards: true } : {}),
    ...(shards === null ? {} : { shards }),
    ...(backup === null ? {} : { backup }),
    ...(users && { users }),
    ...(roles && { roles }),
    reasons,
    status: typeof status === "string" ? null : status,
    version: own?.version ?? null,
    ...(own && { stored: { clusterId: own.clusterId, keys: own.keys, revision: own.revision } }),
    ...(own?.alarms === undefined ? {} : { alarms: own.alarms }),
    ...(own?.encryption === undefined
      ? {}
      : { keys: { sealingKey: own.sealingKey, needs: own.encryption.keys } }),
  };
}

/** Returns a node's cluster status, null if the node can't have one, or why the query failed. */
async function queryStatus(
  { phase }: Readiness,
  client: KVStoreClient,
): Promise<ClusterStatus | string | null> {
  if (phase === "blank" || phase === "starting" || phase === "incompatible") return null;
  try {
    return await client.cluster({ timeoutMs: ROUND_TIMEOUT_MS });
  } catch (error) {
    return `GET /v1/cluster: ${describe(error)}`;
  }
}

function toNull(error: unknown): null {
  if (error instanceof KVClientError) return null;
  throw error;
}

/** Describes an error in short, stable words, because they end up in a condition's message. */
function describe(error: unknown): string {
  if (error instanceof KVClientError) return error.code;
  return error instanceof Error ? error.message : String(error);
}
