/** Describes volumes that went back in time or were copied, with the commands that resolve it. */
import { describeHistories, type Histories } from "@kvcluster/protocol";
import type { Facts } from "../facts/facts.ts";
import type { Instance } from "../facts/instances.ts";
import { deletionCommand, whyClaimIsKept } from "../facts/volumes.ts";

function recoverCommand({ cluster: { metadata } }: Facts): string {
  return `kubectl kv recover ${metadata.name} -n ${metadata.namespace}`;
}

function stoppedOf({ instances }: Facts): readonly Instance[] {
  return instances.filter(({ state }) => state === "rolledBack");
}

export function describeChoice(histories: Histories): string {
  return `${describeHistories(histories)}, add --skip ${histories.winners.join()}`;
}

/** Explains why only a recovery helps after a rollback. Null if an intact quorum may be left. */
export function describeRollback(facts: Facts): string | null {
  const { cluster, members, quorum, histories, contradictedBy } = facts;
  const stopped = members.filter(
    ({ isVoter, instance }) => isVoter && instance?.state === "rolledBack",
  );
  const hasNoQuorum = stopped.length > 0 && quorum.voters - stopped.length < quorum.needed;
  if (!facts.isRolledBack && !hasNoQuorum) return null;
  const { name, namespace } = cluster.metadata;
  const patch = `--subresource=status --type=merge -p '{"status":{"history":null}}'`;
  const acceptance = `if these are the latest: kubectl -n ${namespace} patch kvc ${name} ${patch}`;
  return [
    "the cluster has lost committed writes, as after a restore of older volumes. Put its latest " +
      `volumes back, or run: ${recoverCommand(facts)}`,
    ...(histories === null ? [] : [describeChoice(histories)]),
    ...(contradictedBy === "status" ? [acceptance] : []),
  ].join("; ");
}

/** Describes the nodes that have stopped while the others serve. Null if there are none. */
export function describeStopped(facts: Facts): string | null {
  const stopped = stoppedOf(facts).filter((one) => whyClaimIsKept(facts.volumes, one) !== null);
  if (stopped.length === 0) return null;
  const names = stopped.map(({ name }) => name).join(", ");
  const what = `${names}: rolled back, and may have the only copy of writes since then`;
  if (facts.leaderView === null) return what;
  const deletion = deletionCommand(
    facts.cluster,
    stopped.flatMap(({ claim }) => claim ?? []),
  );
  const others = facts.instances.filter((one) => !stopped.includes(one)).map(({ name }) => name);
  return (
    `${what}. To give those up and keep the store as it serves: ${deletion}. To keep only that ` +
    `history instead: ${recoverCommand(facts)} --skip ${others.join()}`
  );
}

/** Explains why a copy's nodes don't start. Null if the volumes aren't a copy. */
export function describeCopy(facts: Facts): string | null {
  const origin = facts.cluster.status?.copyOf;
  if (origin === undefined) return null;
  const steps = [...facts.copyErrors, `run: ${recoverCommand(facts)}`].join("; then ");
  return (
    `the volumes are a copy of the store in namespace ${origin}, so no node starts on them. ` +
    `To make them a store of their own, ${steps}`
  );
}
