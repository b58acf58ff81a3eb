/**
 * The liveness, readiness and startup probes, on both the client port and the metrics port.
 * Liveness must never depend on a quorum, or one partition would restart the whole cluster.
 */

import type { HealthCheck, Health as HealthDocument, Readiness } from "@kvcluster/protocol";
import type { Runtime } from "../../replica/index.ts";
import type { ShardAccess } from "../gate.ts";
import type { UserSync } from "../users/user-sync.ts";
import type { LoginSync } from "./login-sync.ts";
import type { AdminPort } from "./port.ts";

const healthPaths = ["/livez", "/readyz", "/startupz"] as const;
/** The path of a probe, named as in the Kubernetes API server. */
export type HealthPath = (typeof healthPaths)[number];

/** Whether a request's path is that of a probe. */
export function isHealthPath(path: string): path is HealthPath {
  return healthPaths.some((one) => one === path);
}

/** The outcome of a probe, with each of its checks. */
interface Finding {
  readonly ok: boolean;
  readonly body: HealthDocument | Readiness;
  readonly checks: readonly HealthCheck[];
}

/** What the probes must know beyond the state of the node's replica. */
interface NodeFacts {
  readonly uptimeMs: number;
  readonly isDetached: boolean;
  /** Whether other nodes reach shard 0, and this one doesn't. */
  readonly isCutOff: boolean;
  readonly lacksLogins: boolean;
  readonly missesShards: boolean;
}

function check(name: string, ok: boolean, detail: string): HealthCheck {
  return { name, ok, detail };
}

function findLiveness(node: AdminPort, { uptimeMs }: NodeFacts): Finding {
  // Liveness always passes: if this runs, the event loop works, and a restart wouldn't help.
  const checks = [check("eventLoop", true, `up ${Math.round(uptimeMs / 1000)} s`)];
  return { ok: true, body: { ok: true, node: node.name }, checks };
}

function findStartup(node: AdminPort): Finding {
  const phase = node.phase();
  // Pass the startup probe while waiting for encryption keys, because a restart wouldn't help.
  const ok = phase !== "starting" || node.dataError() !== null;
  const checks = [check("recovered", ok, `phase ${phase}`)];
  return { ok, body: { ok, node: node.name }, checks };
}

function findReadiness(node: AdminPort, facts: NodeFacts): Finding {
  const { isDetached, isCutOff, lacksLogins, missesShards } = facts;
  const phase = node.phase();
  const status = node.replica()?.status() ?? null;
  const leader =
    status?.raft.configuration.members.find(({ id }) => id === status.raft.leader) ?? null;
  const notReady = status?.notReadyReason ?? node.dataError() ?? "this node has no replica yet";
  const works = phase === "serving" && status?.ready === true;
  const ready = works && !isDetached && !isCutOff && !lacksLogins;
  const sharding = [
    ...(isDetached ? ["this node's shard isn't part of a store"] : []),
    ...(isCutOff ? ["this node can't reach shard 0, although other nodes can"] : []),
  ];
  const learning =
    works && lacksLogins ? ["this node is asking others which logins are in use"] : [];
  const hasIdentity = node.identity() !== null;
  const checks = [
    check("identity", hasIdentity, hasIdentity ? "known" : "none: waiting for bootstrap or join"),
    check("phase", phase === "serving", phase),
    check("leader", leader !== null, leader === null ? "unknown" : leader.name),
    check("linearizableRead", status?.ready === true, notReady),
    check("integrity", phase !== "corrupt" && status?.corrupt !== true, ""),
    ...sharding.map((detail) => check("shard", false, detail)),
    ...learning.map((detail) => check("logins", false, detail)),
  ];
  const body: Readiness = {
    ready,
    node: node.name,
    role: status?.raft.role ?? null,
    phase,
    leader: leader === null ? null : { name: leader.name, clientAddress: leader.clientAddress },
    ...(works && isDetached ? { detached: true } : {}),
    ...(missesShards && { missesShards }),
    reasons: [
      ...sharding,
      ...learning,
      ...(phase === "serving" ? [] : [`this node is ${phase}`]),
      ...(status?.ready === true || notReady === "" ? [] : [notReady]),
    ],
  };
  return { ok: ready, body, checks };
}

const finders: Readonly<Record<HealthPath, (node: AdminPort, facts: NodeFacts) => Finding>> = {
  "/livez": findLiveness,
  "/readyz": findReadiness,
  "/startupz": findStartup,
};

/** A probe's response. */
export interface HealthResponse {
  readonly status: 200 | 503;
  /** The response body, as JSON. */
  readonly body: string;
}

interface HealthOptions {
  readonly runtime: Runtime;
  readonly node: AdminPort;
  readonly shards?: ShardAccess | undefined;
  readonly logins: LoginSync;
  readonly userSync: UserSync;
}

/** Runs the probes. They need no token and don't contact other members. */
export class Health {
  readonly #options: HealthOptions;

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  /** @param verbose also lists each check in the body */
  check(path: HealthPath, verbose: boolean): HealthResponse {
    const { node, shards, logins, userSync, runtime } = this.#options;
    const topology = shards?.current()?.topology;
    const { isDetached = false, isCutOff = false } = topology ?? {};
    const missesShards = topology?.isSharded === true && topology.betterConnected().length > 0;
    const lacksLogins = logins.isCatchingUp || userSync.isLoading;
    const uptimeMs = runtime.monotonicMs();
    const facts = { uptimeMs, isDetached, isCutOff, lacksLogins, missesShards };
    const { ok, body, checks } = finders[path](node, facts);
    return {
      status: ok ? 200 : 503,
      body: JSON.stringify(verbose ? { ...body, checks } : body),
    };
  }
}
