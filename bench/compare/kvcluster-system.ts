/** Starts KVCluster with the launcher of `make run`, on separate ports and in its own directory. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { agreed, PORT_OFFSET, type RunningSystem, responses, waitFor } from "./running-system.ts";
import { trustCa } from "./tls-files.ts";

const CHECKOUT = fileURLToPath(new URL("../..", import.meta.url));
/** The bundled launcher of `make run`, which `make bench` builds first. */
const LAUNCHER = "local/dist/main.js";
const START_MS = 120_000;
const STOP_MS = 30_000;
export const NODES: readonly number[] = [1, 2, 3];

/** Options for a benchmark cluster. By default, this checkout's build runs on the usual ports. */
export interface KvClusterChoice {
  /** The checkout whose build runs. `make build` must have been run there. */
  readonly checkout?: string;
  /** An offset for every port of the cluster. */
  readonly portOffset?: number;
  /** Environment variables for the nodes. */
  readonly env?: Readonly<Record<string, string>>;
  /** Whether clients connect with TLS. */
  readonly isSecure?: boolean;
}

const HTTP_PORT_BASE = 25_000;
const ETCD_PORT_BASE = 29_000;

function portsAt(offset: number): Readonly<Record<string, string>> {
  return {
    HTTP_PORT_BASE: String(HTTP_PORT_BASE + offset),
    PEER_PORT_BASE: String(25_100 + offset),
    METRICS_PORT_BASE: String(28_000 + offset),
    ETCD_PORT_BASE: String(ETCD_PORT_BASE + offset),
    BALANCER_PORT: String(26_000 + offset),
  };
}

function nodePid(directory: string, id: number): number {
  return Number(readFileSync(join(directory, `node-${id}`, "pid"), "latin1").split(/\s/)[0]);
}

/** Returns the index of the leader that a node reports, or null if it reports none. */
async function leaderAccordingTo(url: string, token: string): Promise<number | null> {
  try {
    const response = await fetch(`${url}/v1/cluster`, {
      headers: { authorization: `Bearer ${token}` },
      signal: AbortSignal.timeout(1000),
    });
    const { leader }: { leader?: { name: string } | null } = JSON.parse(await response.text());
    const id = Number(/\d+$/.exec(leader?.name ?? "")?.[0]);
    return NODES.includes(id) ? NODES.indexOf(id) : null;
  } catch {
    return null;
  }
}

/** Starts three nodes, which keep their data and secrets in `directory` and reuse existing ones. */
export async function startKvCluster(
  directory: string,
  choice: KvClusterChoice = {},
): Promise<RunningSystem> {
  const { checkout = CHECKOUT, portOffset = PORT_OFFSET, env = {}, isSecure = false } = choice;
  const program = join(checkout, LAUNCHER);
  const settings = {
    ...portsAt(portOffset),
    KV_DATA: directory,
    NODES: String(NODES.length),
    TLS: isSecure ? "1" : "0",
  };
  const caFile = isSecure ? join(directory, "ca.pem") : "";
  const scheme = isSecure ? "https" : "http";
  const endpoints = NODES.map((id) => `127.0.0.1:${HTTP_PORT_BASE + portOffset + id}`);
  const readyUrl = (member: number): string => `${scheme}://${endpoints[member]}/readyz`;
  const launcher = spawn(process.execPath, [program], {
    // Unsets the test runner's variable, which a node would reject as an unknown setting.
    env: { ...process.env, KVCLUSTER_TEST_BUNDLES: undefined, ...env, ...settings },
    stdio: ["ignore", "pipe", "inherit"],
  });
  let printed = "";
  launcher.stdout.setEncoding("utf8").on("data", (text: string) => {
    printed += text;
  });
  const ended = new Promise<void>((resolve) => launcher.once("exit", () => resolve()));
  const isUp = async (): Promise<boolean> => {
    if (launcher.exitCode !== null) throw new Error(`make run ended:\n${printed}`);
    return printed.includes("Ctrl-C stops everything");
  };
  const stop = async (): Promise<void> => {
    launcher.kill("SIGINT");
    const killer = setTimeout(() => launcher.kill("SIGKILL"), STOP_MS);
    await ended;
    clearTimeout(killer);
  };
  try {
    await waitFor("KVCluster to start", START_MS, isUp);
    if (isSecure) trustCa(caFile);
    await waitFor("KVCluster to be ready", START_MS, async () => {
      const ready = await Promise.all(NODES.map((_, at) => responses(readyUrl(at))));
      return ready.every(Boolean);
    });
  } catch (error) {
    await stop();
    throw error;
  }
  const token = readFileSync(join(directory, "token"), "utf8").trim();
  const pidOf = (member: number): number => nodePid(directory, NODES[member] ?? 0);
  return {
    target: { system: "kvcluster", endpoints, token, caFile },
    etcdEndpoints: NODES.map((id) => `127.0.0.1:${ETCD_PORT_BASE + portOffset + id}`),
    pids: () => NODES.map((id) => nodePid(directory, id)),
    leader: async () =>
      agreed(
        await Promise.all(endpoints.map((one) => leaderAccordingTo(`${scheme}://${one}`, token))),
      ),
    kill: (member) => void process.kill(pidOf(member), "SIGKILL"),
    // Does nothing, because the launcher of `make run` restarts a killed node by itself.
    revive: () => undefined,
    readyUrl,
    stop,
  };
}
