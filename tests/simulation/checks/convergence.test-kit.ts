/**
 * Checks liveness once the faults are healed: every running member acknowledges a write, all reach
 * the same index and hash, and each state equals the model's. An idle cluster keeps its leader.
 */
import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { Administrator } from "../simulator/administrator.test-kit.ts";
import type { Machine } from "../simulator/machine.test-kit.ts";
import type { NodeProcess } from "../simulator/process.test-kit.ts";
import type { CommittedLog } from "./committed-log.test-kit.ts";
import type { History } from "./history.test-kit.ts";
import { assertProperty } from "./violation.test-kit.ts";

/** Describes each process's view of the leadership, which changes only with an election. */
export function describeLeaders(machines: readonly Machine[]): string {
  return machines
    .map(({ name, nodeProcess }) => {
      const status = nodeProcess?.watch.status;
      return status == null ? `${name} down` : `${name} ${status.term} led by ${status.leader}`;
    })
    .join(", ");
}

/**
 * Checks that the leader is unchanged.
 * @throws Violation after an election since `before`
 */
export function checkCalm(machines: readonly Machine[], before: string, when: string): void {
  const now = describeLeaders(machines);
  assertProperty(now === before, "a quiet cluster keeps its leader", () => {
    return `${when}: ${before}, then ${now}`;
  });
}

export interface ConvergenceSetup {
  readonly machines: readonly Machine[];
  readonly administrator: Administrator;
  readonly log: CommittedLog;
  readonly queue: EventQueue;
  readonly probe: (nodeProcess: NodeProcess, done: (acknowledged: boolean) => void) => void;
}

export interface Convergence {
  isReached(): boolean;
  /** Describes why the cluster hasn't converged yet. */
  describe(): string;
  compareStates(history: History): Promise<void>;
}

export function checkConvergence(setup: ConvergenceSetup): Convergence {
  const { machines, administrator, log } = setup;
  const acknowledged = new Set<NodeProcess>();
  const asked = new Set<NodeProcess>();
  const members = (): NodeProcess[] => {
    const ids = new Set(administrator.observe()?.configuration.members.map(({ id }) => id));
    return machines.flatMap(({ nodeProcess }) => {
      return nodeProcess?.isServing === true && ids.has(nodeProcess.nodeId) ? [nodeProcess] : [];
    });
  };
  const probeOnce = (nodeProcess: NodeProcess): void => {
    if (asked.has(nodeProcess) || acknowledged.has(nodeProcess)) return;
    asked.add(nodeProcess);
    setup.probe(nodeProcess, (isDone) => {
      asked.delete(nodeProcess);
      if (isDone) acknowledged.add(nodeProcess);
    });
  };
  const isHealed = (): boolean => {
    const wanted = administrator.observe()?.configuration.members ?? [];
    const isUseful = (machine: Machine): boolean =>
      machine.state === "up" || wanted.some(({ name }) => name === machine.name);
    return machines.every((machine) => {
      const isDeadMember = machine.state === "rejected" && isUseful(machine);
      const isLostMember = machine.state === "blank" && isUseful(machine);
      return !isDeadMember && !isLostMember;
    });
  };
  return {
    isReached: () => {
      const nodeProcesses = members();
      for (const nodeProcess of nodeProcesses) probeOnce(nodeProcess);
      if (nodeProcesses.length === 0 || !isHealed()) return false;
      return nodeProcesses.every((nodeProcess) => {
        return acknowledged.has(nodeProcess) && nodeProcess.watch.appliedIndex === log.lastIndex;
      });
    },
    describe: () => {
      const seen = administrator.observe();
      const nodes = machines.map(({ name, state, nodeId, nodeProcess }) => {
        const status = nodeProcess?.watch.status;
        const raft =
          status == null ? "" : ` ${status.role} ${status.term} commit ${status.commitIndex}`;
        const acked = nodeProcess !== null && acknowledged.has(nodeProcess) ? " acknowledged" : "";
        const applied = nodeProcess?.watch.appliedIndex;
        return `${name}/${nodeId} ${state}${raft} applied ${applied}${acked}`;
      });
      const ids = seen?.configuration.members.map(({ id, role }) => `${id} ${role}`).join(", ");
      return `committed ${log.lastIndex}; members ${ids}; ${nodes.join("; ")}`;
    },
    compareStates: async (history) => {
      for (const nodeProcess of members()) await compareState(nodeProcess, log, history);
    },
  };
}

async function compareState(
  nodeProcess: NodeProcess,
  log: CommittedLog,
  history: History,
): Promise<void> {
  const { replica } = nodeProcess;
  if (replica === null) return;
  assertProperty(
    !replica.status().corrupt,
    "same state",
    () => `node ${nodeProcess.nodeId} says it is corrupt`,
  );
  const request = {
    start: new Uint8Array(0),
    end: new Uint8Array(0),
    revision: null,
    limit: 1_000_000,
    bytesMax: 1_000_000_000,
    keysOnly: false,
    countMax: 1_000_000,
  };
  const result = await replica.reader.scan(request);
  history.scanned(history.ask(), request, result);
  // A late entry, such as a lease's expiry, may be committed while the members are compared.
  const keys = log.keysAt(result.revision);
  assertProperty(result.type === "page" && result.count === keys, "same state", () => {
    const found = `${result.type === "page" ? result.count : result.code} at ${result.revision}`;
    return `node ${nodeProcess.nodeId} has ${found}, not ${keys} keys`;
  });
}
