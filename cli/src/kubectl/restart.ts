/** `kubectl kv restart`: a rolling restart. The operator decides when each pod is replaced. */
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { actionOf, type Session } from "../session.ts";
import { parseDuration } from "../settings.ts";
import { findCluster, type PluginParts } from "./connect.ts";
import { type Kubectl, unlessUnreachable } from "./kubectl.ts";
import type { KVCluster } from "./kvcluster.ts";

const POLL_MS = 2_000;

export interface Roll {
  readonly pods: number;
  readonly restarted: number;
  readonly ready: number;
  readonly isDone: boolean;
}

/** Returns the progress of a StatefulSet's rollout. Pure. */
export function rollOf(statefulSet: unknown): Roll {
  const { metadata, spec, status = {} } = Object(statefulSet);
  const pods = Number(spec?.replicas ?? 1);
  // Counts no pod as restarted until the StatefulSet controller has observed the change.
  const isSeen = Number(status.observedGeneration ?? 0) >= Number(metadata?.generation ?? 0);
  const restarted = isSeen ? Number(status.updatedReplicas ?? 0) : 0;
  const ready = Number(status.readyReplicas ?? 0);
  return { pods, restarted, ready, isDone: isSeen && restarted === pods && ready === pods };
}

function annotationOf(statefulSet: unknown, name: string): unknown {
  return Object(statefulSet).spec?.template?.metadata?.annotations?.[name];
}

/** Sums the restart progress of all shards' StatefulSets. Shard 0's must come first. Pure. */
export function storeRollOf([parent, ...others]: readonly unknown[]): Roll {
  const restartedAt = annotationOf(parent, "kubectl.kubernetes.io/restartedAt");
  return others.reduce<Roll>((sum, statefulSet) => {
    const { pods, restarted, ready, isDone } = rollOf(statefulSet);
    // A shard that hasn't begun to restart looks finished, so check its restart annotation.
    const hasBegun = annotationOf(statefulSet, "kvcluster.io/parent-restarted-at") === restartedAt;
    return {
      pods: sum.pods + pods,
      restarted: sum.restarted + (hasBegun ? restarted : 0),
      ready: sum.ready + ready,
      isDone: sum.isDone && hasBegun && isDone,
    };
  }, rollOf(parent));
}

async function observeRoll(kubectl: Kubectl, { name, reports }: KVCluster): Promise<Roll> {
  const names = reports.filter(({ isJoined }) => isJoined).map((shard) => shard.name);
  if (names.length < 2) return rollOf(await kubectl.get("statefulset", name));
  // Ignores missing StatefulSets, because a shard that is being removed may be gone by now.
  const list = await kubectl.get("statefulsets", "--ignore-not-found", ...names);
  return storeRollOf(Object(list).items);
}

function describe({ pods, restarted, ready }: Roll): string {
  return `${restarted} of ${pods} pods are new, ${ready} are ready`;
}

interface RestartFlags {
  /** How long to wait for the restart, or false for `--no-wait`. */
  readonly wait: string | false;
}

async function restart(
  session: Session,
  [name = ""]: readonly string[],
  flags: RestartFlags,
): Promise<void> {
  const waitMs = flags.wait === false ? 0 : parseDuration(flags.wait, "--wait") * 1_000;
  const { cluster, kubectl } = await findCluster(name, session.flags, session.streams);
  const { namespace, pausedBy } = cluster;
  // Checks that the StatefulSet with this name belongs to a KVCluster before restarting it.
  const owners = "--output=jsonpath={.metadata.ownerReferences[*].kind}";
  if (!(await kubectl.run("get", "statefulset", name, owners)).includes("KVCluster")) {
    throw new Error(`the StatefulSet ${name} isn't this KVCluster's, so nothing was restarted`);
  }
  await kubectl.run("rollout", "restart", `statefulset/${name}`);
  if (pausedBy !== null) {
    const text = `${pausedBy} is true: the pods restart once it's false`;
    return await session.print({ restarted: 0, pausedBy }, text);
  }
  if (waitMs === 0) return await session.print({ restarted: 0 }, "the operator restarts the pods");
  const deadlineMs = performance.now() + waitMs;
  let reported = -1;
  for (;;) {
    const roll = await unlessUnreachable(observeRoll(kubectl, cluster));
    if (roll !== null && roll.restarted !== reported && !session.wantsDocuments) {
      await session.note(`${roll.restarted} of ${roll.pods} pods are new`);
    }
    reported = roll?.restarted ?? reported;
    if (roll?.isDone === true) {
      return await session.print({ restarted: roll.pods }, `restarted ${roll.pods} pods`);
    }
    if (performance.now() > deadlineMs) {
      const state = roll === null ? "the API server doesn't respond" : describe(roll);
      throw new Error(
        `after ${flags.wait}, ${state}. The operator continues. To see what it waits for: ` +
          `kubectl describe kvcluster ${name} --namespace=${namespace}`,
      );
    }
    await pause(POLL_MS);
  }
}

export function addRestartCommand(program: Command, { streams }: PluginParts): void {
  program
    .command("restart")
    .description("restart all pods one at a time, shard by shard, each leader last")
    .summary("restart the pods, one by one")
    .option("--wait <time>", "how long to wait until all are back: 90s, 15m", "30m")
    .option("--no-wait", "don't wait")
    .action(actionOf(streams, restart));
}
