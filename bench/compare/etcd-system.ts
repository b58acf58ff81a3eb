/** Runs three etcd members as processes, with fsync, without authentication, and optional TLS. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync } from "node:fs";
import { delimiter, join } from "node:path";
import { agreed, PORT_OFFSET, type RunningSystem, responses, waitFor } from "./running-system.ts";
import { createTlsFiles, type TlsFiles, trustCa } from "./tls-files.ts";

const CLIENT_PORT_BASE = 25_200 + PORT_OFFSET;
const PEER_PORT_BASE = 25_300 + PORT_OFFSET;
const MEMBERS: readonly number[] = [1, 2, 3];

function nameOf(member: number): string {
  return `m${MEMBERS[member]}`;
}

const START_MS = 60_000;
const STOP_MS = 20_000;

/** Returns the etcd binary from `ETCD`, the PATH or the lab's directory, or null if not found. */
export function findEtcd(): string | null {
  const lab = process.env["LAB_HOME"] ?? "/var/lib/kvlab";
  const directories = [...(process.env["PATH"] ?? "").split(delimiter), join(lab, "bin")];
  const named = process.env["ETCD"];
  const candidates = named === undefined ? directories.map((dir) => join(dir, "etcd")) : [named];
  return candidates.find((path) => existsSync(path)) ?? null;
}

/** Returns etcd's version line, such as `etcd Version: 3.7.0`. */
export function etcdVersion(binary: string): string {
  return execFileSync(binary, ["--version"], { encoding: "utf8" }).split("\n")[0] ?? "";
}

/** The binary, data directory and certificates with which the etcd members start. */
interface Installation {
  readonly binary: string;
  readonly directory: string;
  /** The members' certificate files, or null to run without TLS. */
  readonly tls: TlsFiles | null;
  readonly portOffset: number;
  /** The URLs at which the members reach each other, if not their listeners'. */
  readonly advertised?: readonly string[];
}

function urlsOf({ tls, portOffset }: Installation): { client: string[]; peer: string[] } {
  const scheme = tls === null ? "http" : "https";
  const urls = (base: number): string[] =>
    MEMBERS.map((id) => `${scheme}://127.0.0.1:${base + portOffset + id}`);
  return { client: urls(CLIENT_PORT_BASE), peer: urls(PEER_PORT_BASE) };
}

function tlsArguments({ caFile, certFile, keyFile }: TlsFiles): string[] {
  return [
    ...["--cert-file", certFile, "--key-file", keyFile],
    ...["--peer-cert-file", certFile, "--peer-key-file", keyFile],
    ...["--peer-trusted-ca-file", caFile, "--peer-client-cert-auth"],
  ];
}

function memberArguments(installation: Installation, member: number): string[] {
  const { client, peer } = urlsOf(installation);
  const { directory, tls, advertised = peer } = installation;
  const name = nameOf(member);
  return [
    ...["--name", name, "--data-dir", join(directory, name)],
    ...["--listen-client-urls", client[member] ?? ""],
    ...["--advertise-client-urls", client[member] ?? ""],
    ...["--listen-peer-urls", peer[member] ?? ""],
    ...["--initial-advertise-peer-urls", advertised[member] ?? ""],
    ...["--initial-cluster", advertised.map((url, at) => `${nameOf(at)}=${url}`).join(",")],
    ...["--initial-cluster-state", "new", "--log-level", "warn"],
    // Raises etcd's quota, because a benchmark would exceed the default of 2 GiB.
    ...["--quota-backend-bytes", String(8 * 1024 ** 3)],
    ...(tls === null ? [] : tlsArguments(tls)),
  ];
}

async function end(member: ChildProcess): Promise<void> {
  if (member.exitCode !== null || member.signalCode !== null) return;
  const ended = new Promise<void>((resolve) => member.once("exit", () => resolve()));
  member.kill("SIGTERM");
  const killer = setTimeout(() => member.kill("SIGKILL"), STOP_MS);
  await ended;
  clearTimeout(killer);
}

function spawnMember(installation: Installation, member: number): ChildProcess {
  const log = openSync(join(installation.directory, `${nameOf(member)}.log`), "a", 0o600);
  const options = memberArguments(installation, member);
  const started = spawn(installation.binary, options, { stdio: ["ignore", log, log] });
  closeSync(log);
  return started;
}

/** Returns an etcd member's own ID and its leader's ID, or null if the request fails. */
async function statusOf(url: string): Promise<{ self: string; leader: string } | null> {
  try {
    const response = await fetch(`${url}/v3/maintenance/status`, {
      method: "POST",
      body: "{}",
      signal: AbortSignal.timeout(1000),
    });
    const { header, leader }: { header: { member_id: string }; leader: string } = JSON.parse(
      await response.text(),
    );
    return { self: header.member_id, leader };
  } catch {
    return null;
  }
}

async function findLeader(urls: readonly string[]): Promise<number | null> {
  const statuses = await Promise.all(urls.map(statusOf));
  const leader = agreed(statuses.map((status) => status?.leader ?? null));
  const at = statuses.findIndex((status) => status?.self === leader);
  return leader === null || at === -1 ? null : at;
}

interface EtcdChoice {
  readonly isSecure: boolean;
  /** An offset for every port, so that several clusters can run at once. Each needs three. */
  readonly portOffset?: number;
  /** Puts a proxy before a member's peer port. Both addresses are `host:port`. */
  readonly proxy?: (address: string) => Promise<string>;
}

export async function startEtcd(
  binary: string,
  directory: string,
  { isSecure, portOffset = 0, proxy = async (address) => address }: EtcdChoice,
): Promise<RunningSystem> {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const tls = isSecure ? await createTlsFiles(directory) : null;
  if (tls !== null) trustCa(tls.caFile);
  const direct = { binary, directory, tls, portOffset };
  const peers = urlsOf(direct).peer.map((url) => new URL(url));
  const proxied = peers.map(async ({ protocol, host }) => `${protocol}//${await proxy(host)}`);
  const installation: Installation = { ...direct, advertised: await Promise.all(proxied) };
  const urls = urlsOf(installation).client;
  const members = MEMBERS.map((_, member) => spawnMember(installation, member));
  const stop = async (): Promise<void> => {
    await Promise.all(members.map(end));
  };
  try {
    await waitFor("etcd to be ready", START_MS, async () => {
      return (await Promise.all(urls.map((url) => responses(`${url}/health`)))).every(Boolean);
    });
  } catch (error) {
    await stop();
    throw error;
  }
  const endpoints = MEMBERS.map((id) => `127.0.0.1:${CLIENT_PORT_BASE + portOffset + id}`);
  return {
    target: { system: "etcd", endpoints, token: "", caFile: tls?.caFile ?? "" },
    etcdEndpoints: endpoints,
    pids: () => members.map((member) => member.pid ?? 0),
    leader: () => findLeader(urls),
    kill: (member) => void members[member]?.kill("SIGKILL"),
    revive: (member) => {
      members[member] = spawnMember(installation, member);
    },
    readyUrl: (member) => `${urls[member]}/health`,
    stop,
  };
}
