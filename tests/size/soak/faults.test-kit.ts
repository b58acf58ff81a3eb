/** Faults for the soak test. None restarts the first node, since that would hide its leaks. */
import assert from "node:assert/strict";
import type { TestCluster } from "../../integration/harness/cluster.test-kit.ts";
import type { TestNode } from "../../integration/harness/node.test-kit.ts";
import { pause } from "../../integration/harness/polling.test-kit.ts";
import type { FaultNetwork } from "../../integration/linearizability/fault-network.test-kit.ts";

const FAULT_MS = 8000;

interface Site {
  readonly cluster: TestCluster;
  readonly network: FaultNetwork;
}

export interface Fault {
  /** The label that marks the fault in the charts. */
  readonly label: string;
  /** The array indexes of the node that must be the leader, and of the node that fails. */
  readonly nodes: readonly [leader: number, victim: number];
  /** Starts the fault, and returns a function that ends it. */
  readonly begin: (node: TestNode, site: Site) => Promise<() => void>;
}

const kill: Fault["begin"] = (node) => node.kill().then(() => () => node.start());
const terminate: Fault["begin"] = (node) => node.terminate().then(() => () => node.start());

const freeze: Fault["begin"] = async (node) => {
  node.pause();
  return () => node.resume();
};

const partition: Fault["begin"] = async (node, { cluster, network }) => {
  for (const { name } of cluster.others(node)) {
    network.set(name, node.name, { type: "held" });
    network.set(node.name, name, { type: "held" });
  }
  return () => network.heal();
};

export const faults: readonly Fault[] = [
  { label: "K", nodes: [1, 1], begin: kill },
  { label: "P", nodes: [0, 0], begin: partition },
  { label: "T", nodes: [2, 2], begin: terminate },
  { label: "F", nodes: [0, 0], begin: freeze },
  { label: "p", nodes: [0, 1], begin: partition },
];

/** Injects a fault, and waits until the cluster is healthy and the first node leads again. */
export async function inject({ nodes, begin }: Fault, site: Site): Promise<void> {
  const { cluster } = site;
  const nodeAt = (at: number): TestNode => cluster.nodes[at] ?? assert.fail();
  const lead = async (node: TestNode): Promise<void> => {
    await cluster.change(`${node.name} leads`, (admin) => admin.transferLeader(node.name));
  };
  await lead(nodeAt(nodes[0]));
  const end = await begin(nodeAt(nodes[1]), site);
  await pause(FAULT_MS);
  end();
  await cluster.areReady();
  await lead(nodeAt(0));
}
