/** `kubectl kv restart`: new pods, one after the other; the operator decides when each may go. */
import { setTimeout as pause } from "node:timers/promises";
import { KVClientError } from "@kvcluster/client/internal";
import type { Command } from "commander";
import { actionOf, type Session } from "../session.ts";
import { parseDuration } from "../settings.ts";
import type { Kubectl } from "./kubectl.ts";
import { findCluster, type PluginParts } from "./reach.ts";

const POLL_MS = 2_000;

export interface Roll {
  readonly pods: number;
  readonly restarted: number;
  readonly ready: number;
  readonly isDone: boolean;
}

/** How far a StatefulSet is. Pure. */
export function rollOf(statefulSet: unknown): Roll {
  const { metadata, spec, status = {} } = Object(statefulSet);
  const pods = Number(spec?.replicas ?? 1);
  // Until the change was seen, the stats are of the pods as they were.
  const isSeen = Number(status.observedGeneration ?? 0) >= Number(metadata?.generation ?? 0);
  const restarted = isSeen ? Number(status.updatedReplicas ?? 0) : 0;
  const ready = Number(status.readyReplicas ?? 0);
  return { pods, restarted, ready, isDone: isSeen && restarted === pods && ready === pods };
}

/** null: the API server is away, as while it's upgraded. */
async function look(kubectl: Kubectl, name: string): Promise<Roll | null> {
  try {
    return rollOf(await kubectl.get("statefulset", name));
  } catch (error) {
    if (error instanceof KVClientError && error.code === "UNREACHABLE") return null;
    throw error;
  }
}

function describe({ pods, restarted, ready }: Roll): string {
  return `${restarted} of ${pods} pods are new, ${ready} are ready`;
}

interface RestartFlags {
  /** false: `--no-wait` */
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
  // Somebody else's may have taken the name, and the operator leaves that alone.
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
  let told = -1;
  for (;;) {
    const roll = await look(kubectl, name);
    if (roll !== null && roll.restarted !== told && !session.wantsDocuments) {
      await session.note(`${roll.restarted} of ${roll.pods} pods are new`);
    }
    told = roll?.restarted ?? told;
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
    .description("restart all pods, one after the other and the leader last, as an upgrade does")
    .summary("restart the pods, one by one")
    .option("--wait <time>", "how long to wait until all are back: 90s, 15m", "30m")
    .option("--no-wait", "return at once")
    .action(actionOf(streams, restart));
}
