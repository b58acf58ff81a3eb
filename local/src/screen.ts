/** What `make run` shows once the cluster stands: addresses, the token, lines to paste. Pure. */
import { relative } from "node:path";
import { LOCAL_HOST, type LocalNode } from "./launch-settings.ts";

export interface ScreenParts {
  readonly nodes: readonly (LocalNode & { readonly pid: number | null })[];
  readonly balancer: string;
  /** Signs a browser in, once. */
  readonly consoleLink: string;
  readonly token: string;
  readonly tokenFile: string;
  /** null: plain HTTP. */
  readonly caFile: string | null;
  readonly dataDir: string;
  readonly cwd: string;
}

/** A path as somebody in the directory `cwd` types it. */
export function placeIn(cwd: string, path: string): string {
  const below = relative(cwd, path);
  return below.startsWith("..") ? path : below || ".";
}

export type Found = Omit<ScreenParts, "token" | "nodes">;

/** `kv` finds a cluster with the default settings by itself. */
function isFound({ balancer, tokenFile, cwd }: Found): boolean {
  return balancer.endsWith("://127.0.0.1:6500") && placeIn(cwd, tokenFile) === ".data/token";
}

/** The line that lets `kv` find the cluster in a shell; none with the default settings. */
export function exportLine(parts: Found): readonly string[] {
  if (isFound(parts)) return [];
  const { balancer, caFile, tokenFile, cwd } = parts;
  const trust = caFile === null ? "" : ` KV_CA_FILE=${placeIn(cwd, caFile)}`;
  return [`export KV_ENDPOINTS=${balancer} KV_TOKEN_FILE=${placeIn(cwd, tokenFile)}${trust}`];
}

function kvFlagsOf(parts: Found): string {
  if (isFound(parts)) return "";
  const { balancer, caFile, tokenFile, cwd } = parts;
  const trust = caFile === null ? "" : ` --ca-file ${placeIn(cwd, caFile)}`;
  return ` --endpoints ${balancer} --token-file ${placeIn(cwd, tokenFile)}${trust}`;
}

export function describeCluster(parts: ScreenParts): string[] {
  const { balancer, nodes, token, caFile, cwd } = parts;
  const place = (path: string): string => placeIn(cwd, path);
  const rows = nodes.map((node) => [
    node.name,
    node.clientAddress,
    node.peerAddress,
    `http://${LOCAL_HOST}:${node.metricsPort}/metrics`,
    String(node.pid ?? "-"),
  ]);
  const header = ["", "HTTP", "peers", "metrics", "process"];
  const balancerRow = ["balancer", balancer, "", `${balancer}/balancer/status`, ""];
  const cacert = caFile === null ? "" : ` --cacert ${place(caFile)}`;
  const curl = `curl${cacert} -H "Authorization: Bearer $KV_TOKEN"`;
  return [
    "",
    ...table([header, ...rows, balancerRow]).map((line) => `  ${line}`),
    "",
    "The console, in your browser; this link signs you in, once:",
    "",
    parts.consoleLink,
    "",
    `A token that may do everything (also in ${place(parts.tokenFile)}):`,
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
    `Data, keys, logs: ${place(parts.dataDir)}. Try kill -9 on a node: it comes back.`,
    "Ctrl-C stops everything; the data stays.",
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
