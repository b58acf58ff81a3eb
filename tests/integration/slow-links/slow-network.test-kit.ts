/**
 * Hosts that are connected by slow links, each in its own network namespace, with real TCP between
 * them. The tests reach each host directly. Everything lives in the namespaces that `make test-long
 * SUITE=slow-links` creates, and is removed with them.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { networkInterfaces } from "node:os";
import { Worker } from "node:worker_threads";
import type { Host } from "../harness/node.test-kit.ts";

export interface Speed {
  readonly megabitsPerSecond: number;
  readonly oneWayMs: number;
}

/** The settings of the worker that simulates the slow links. */
export interface Lines extends Speed {
  /** Addresses from which the frames of the hosts come. */
  readonly hosts: readonly string[];
}

/** Ethernet frames travel in UDP packets of this port (VXLAN, RFC 7348). */
export const VXLAN_PORT = 4789;
/** An MTU large enough for a whole Ethernet frame to fit into one UDP packet. */
const OUTER_MTU = 1600;

function run(command: string, ...args: readonly string[]): void {
  execFileSync(command, args, { stdio: ["ignore", "ignore", "inherit"] });
}

export class SlowNetwork {
  readonly hosts: Readonly<Record<string, Host>>;
  readonly #keepers: readonly ChildProcess[];
  readonly #lines: Worker;

  private constructor(
    hosts: Readonly<Record<string, Host>>,
    keepers: readonly ChildProcess[],
    lines: Worker,
  ) {
    this.hosts = hosts;
    this.#keepers = keepers;
    this.#lines = lines;
  }

  static async lay(names: readonly string[], speed: Speed): Promise<SlowNetwork> {
    const others = Object.keys(networkInterfaces()).filter((name) => name !== "lo");
    assert.deepEqual(others, [], "needs its own network namespace: see slow-links.test.ts");
    const hosts: Record<string, Host> = {};
    const keepers: ChildProcess[] = [];
    for (const [i, name] of names.entries()) {
      const keeper = await keepNamespace();
      keepers.push(keeper);
      hosts[name] = connect(i + 1, keeper);
    }
    const workerData: Lines = {
      ...speed,
      hosts: Object.values(hosts).map(({ clientHost }) => clientHost),
    };
    const lines = new Worker(new URL("./lines.test-kit.ts", import.meta.url), { workerData });
    return new SlowNetwork(hosts, keepers, lines);
  }

  async close(): Promise<void> {
    for (const keeper of this.#keepers) keeper.kill();
    await this.#lines.terminate();
  }
}

/** Starts an idle process in a new network namespace, to keep the namespace alive. */
async function keepNamespace(): Promise<ChildProcess> {
  const keep = ["--net", "sh", "-c", "echo ready; exec sleep infinity"];
  const keeper = spawn("unshare", keep, { stdio: ["ignore", "pipe", "inherit"] });
  await once(keeper.stdout, "data");
  return keeper;
}

/** Connects a host to the tests directly, and to its peers through the slow-link worker. */
function connect(n: number, { pid }: ChildProcess): Host {
  const enter = ["nsenter", "--target", `${pid}`, "--net"] as const;
  const [near, clientHost, peerHost] = [`10.213.${n}.1`, `10.213.${n}.2`, `10.214.0.${n}`];
  const within = (...command: readonly string[]): void => run(...enter, ...command);
  const far = ["peer", "name", "tests", "mtu", `${OUTER_MTU}`, "netns", `${pid}`];
  run("ip", "link", "add", `host${n}`, "mtu", `${OUTER_MTU}`, "type", "veth", ...far);
  run("ip", "address", "add", `${near}/30`, "dev", `host${n}`);
  run("ip", "link", "set", `host${n}`, "up");
  within("ip", "link", "set", "lo", "up");
  within("ip", "address", "add", `${clientHost}/30`, "dev", "tests");
  within("ip", "link", "set", "tests", "up");
  const vxlan = ["type", "vxlan", "id", "1", "remote", near, "dstport", `${VXLAN_PORT}`];
  // Sends one TCP segment per frame, as on a physical link.
  within("ip", "link", "add", "peers", "mtu", "1500", "gso_max_segs", "1", ...vxlan);
  // The worker forwards frames unchanged, so checksums must not be offloaded.
  within("ethtool", "--offload", "peers", "tx", "off");
  within("ip", "address", "add", `${peerHost}/24`, "dev", "peers");
  within("ip", "link", "set", "peers", "up");
  return { enter, clientHost, peerHost };
}
