/** What `make run` prints: a summary for logs and pipes, and a live status for terminals. */
import { relative } from "node:path";
import type { WriteStream } from "node:tty";
import { stripVTControlCharacters, styleText } from "node:util";
import { LOCAL_HOST, type LocalNode } from "./launch-settings.ts";

/** Returns the escape sequence that moves the cursor up and clears the screen below it. */
function clearLast(rows: number): string {
  return rows === 0 ? "" : `\x1b[${rows}A\r\x1b[J`;
}

/** Keeps status lines at the bottom of a terminal, below the lines that scroll. */
export class LiveScreen {
  readonly #terminal: Pick<WriteStream, "columns" | "write">;
  #lines: readonly string[] = [];

  constructor(terminal: Pick<WriteStream, "columns" | "write">) {
    this.#terminal = terminal;
  }

  /** Prints a line above the pinned status lines. */
  print(line: string): void {
    this.#replace(`${line}\n`, this.#lines);
  }

  /** Replaces the pinned status lines. */
  show(lines: readonly string[]): void {
    if (lines.join("\n") !== this.#lines.join("\n")) this.#replace("", lines);
  }

  #replace(above: string, lines: readonly string[]): void {
    const shown = lines.map((line) => `${line}\n`).join("");
    this.#terminal.write(`${clearLast(this.#rows())}${above}${shown}`);
    this.#lines = lines;
  }

  /** Counts the terminal rows of the status lines, including rows from line wrapping. */
  #rows(): number {
    const columns = Math.max(1, this.#terminal.columns);
    const rowsOf = (line: string): number =>
      Math.max(1, Math.ceil(stripVTControlCharacters(line).length / columns));
    return this.#lines.reduce((sum, line) => sum + rowsOf(line), 0);
  }
}

export interface LiveNode {
  readonly name: string;
  readonly clientAddress: string;
  /** The node's process ID, or null while the process is down. */
  readonly pid: number | null;
  readonly isReady: boolean;
  readonly isLeader: boolean;
}

export interface LiveStatusParts {
  readonly nodes: readonly LiveNode[];
  readonly consoleLink: string;
  /** Where the balancer serves etcd's API, `host:port`. */
  readonly etcdAddress: string;
  readonly dataDir: string;
  /** Shell commands that the user must run before `kv` can find the cluster. */
  readonly preparation: readonly string[];
}

function stateOf({ pid, isReady }: LiveNode): readonly ["green" | "yellow" | "red", string] {
  if (pid === null) return ["red", "down"];
  return isReady ? ["green", "ready"] : ["yellow", "not ready"];
}

export function renderLiveStatus(parts: LiveStatusParts): string[] {
  const { nodes, consoleLink, etcdAddress, dataDir, preparation } = parts;
  const nameWidth = Math.max(...nodes.map(({ name }) => name.length));
  const rows = nodes.map((node) => {
    const [color, word] = stateOf(node);
    const role = node.isLeader ? "leader" : "";
    const address = styleText("dim", `${node.clientAddress}  pid ${node.pid ?? "–"}`);
    const name = styleText("bold", node.name.padEnd(nameWidth));
    return `  ${name}  ${styleText(color, `● ${word.padEnd(9)}`)}  ${role.padEnd(6)}  ${address}`;
  });
  return [
    "",
    ...rows,
    "",
    "  Web console (one-time sign-in link):",
    `    ${styleText("cyan", consoleLink)}`,
    "",
    "  Or try this in another terminal:",
    ...preparation.map((line) => `    ${line}`),
    "    npx kv put greeting hello",
    "    npx kv watch --prefix greet",
    "    npx kv lock demo -- sleep 10",
    "",
    `  etcd's clients connect to ${etcdAddress}, as local-admin with the token.`,
    styleText("dim", `  Data, keys, logs and a token: ${dataDir}. Ctrl-C stops everything.`),
  ];
}

export interface ScreenParts {
  readonly nodes: readonly (LocalNode & { readonly pid: number | null })[];
  readonly balancer: string;
  /** Where the balancer serves etcd's API, `host:port`. */
  readonly etcdAddress: string;
  /** A one-time link that signs a browser in to the console. */
  readonly consoleLink: string;
  readonly token: string;
  readonly tokenFile: string;
  /** Path of the CA file for clients, or null for plain HTTP. */
  readonly caFile: string | null;
  readonly dataDir: string;
  readonly cwd: string;
}

/** Returns the path relative to `cwd` if it's below `cwd`, and unchanged otherwise. */
export function displayPath(cwd: string, path: string): string {
  const below = relative(cwd, path);
  return below.startsWith("..") ? path : below || ".";
}

export type Found = Omit<ScreenParts, "token" | "nodes">;

/** Reports whether `kv` finds the cluster by itself, as it does in the default directory. */
function isFound({ tokenFile, cwd }: Found): boolean {
  return displayPath(cwd, tokenFile) === ".data/token";
}

/** Returns the shell line that lets `kv` find the cluster, or none for the default directory. */
export function exportLine(parts: Found): readonly string[] {
  if (isFound(parts)) return [];
  const { balancer, caFile, tokenFile, cwd } = parts;
  const trust = caFile === null ? "" : ` KV_CA_FILE=${displayPath(cwd, caFile)}`;
  const files = `KV_TOKEN_FILE=${displayPath(cwd, tokenFile)}${trust}`;
  return [`export KV_ENDPOINTS=${balancer} ${files} KV_DATA=${displayPath(cwd, parts.dataDir)}`];
}

function kvFlagsOf(parts: Found): string {
  if (isFound(parts)) return "";
  const { balancer, caFile, tokenFile, cwd } = parts;
  const trust = caFile === null ? "" : ` --ca-file ${displayPath(cwd, caFile)}`;
  return ` --endpoints ${balancer} --token-file ${displayPath(cwd, tokenFile)}${trust}`;
}

export function describeCluster(parts: ScreenParts): string[] {
  const { balancer, nodes, token, caFile, cwd } = parts;
  const shown = (path: string): string => displayPath(cwd, path);
  const rows = nodes.map((node) => [
    node.name,
    node.clientAddress,
    `${LOCAL_HOST}:${node.etcdPort}`,
    node.peerAddress,
    `http://${LOCAL_HOST}:${node.metricsPort}/metrics`,
    String(node.pid ?? "-"),
  ]);
  const header = ["", "HTTP", "etcd", "peers", "metrics", "pid"];
  const balancerRow = [
    "balancer",
    balancer,
    parts.etcdAddress,
    "",
    `${balancer}/balancer/status`,
    "",
  ];
  const cacert = caFile === null ? "" : ` --cacert ${shown(caFile)}`;
  const curl = `curl${cacert} -H "Authorization: Bearer $KV_TOKEN"`;
  return [
    "",
    ...table([header, ...rows, balancerRow]).map((line) => `  ${line}`),
    "",
    "Web console (one-time sign-in link):",
    "",
    parts.consoleLink,
    "",
    `Admin token (also in ${shown(parts.tokenFile)}):`,
    "",
    `export KV_TOKEN=${token}`,
    "",
    "Try:",
    "",
    `${curl} -X PUT -d 'hello' ${balancer}/v1/kv/greeting`,
    `${curl} -i ${balancer}/v1/kv/greeting`,
    `${curl} "${balancer}/v1/kv?prefix=greet"`,
    `${curl} ${balancer}/v1/cluster`,
    `npx kv status${kvFlagsOf(parts)}`,
    "",
    caFile === null
      ? "Clients use plain HTTP, on this machine only. `TLS=1 make run` uses TLS."
      : "Clients use TLS. The balancer decrypts their requests and encrypts them for the nodes.",
    `Data, keys, logs: ${shown(parts.dataDir)}. If you kill -9 a node, it's restarted.`,
    "Ctrl-C stops everything and keeps the data.",
  ];
}

function table(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? []).map((_, column) =>
    Math.max(...rows.map((row) => (row[column] ?? "").length)),
  );
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
}
