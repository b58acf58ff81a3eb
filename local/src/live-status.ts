/** What a terminal shows of the local cluster while it runs: who leads, and what to try. Pure. */
import { styleText } from "node:util";

export interface LiveNode {
  readonly name: string;
  readonly clientAddress: string;
  /** null while the process is down. */
  readonly pid: number | null;
  readonly isReady: boolean;
  readonly isLeader: boolean;
}

export interface LiveStatusParts {
  readonly nodes: readonly LiveNode[];
  readonly consoleLink: string;
  readonly dataDir: string;
  /** What a shell needs before `kv` finds the cluster. */
  readonly preparation: readonly string[];
}

function stateOf({ pid, isReady }: LiveNode): readonly ["green" | "yellow" | "red", string] {
  if (pid === null) return ["red", "down"];
  return isReady ? ["green", "ready"] : ["yellow", "not ready"];
}

export function renderLiveStatus(parts: LiveStatusParts): string[] {
  const { nodes, consoleLink, dataDir, preparation } = parts;
  const rows = nodes.map((node) => {
    const [color, word] = stateOf(node);
    const role = node.isLeader ? "leads" : "";
    const address = styleText("dim", `${node.clientAddress}  process ${node.pid ?? "–"}`);
    const name = styleText("bold", node.name);
    return `  ${name}  ${styleText(color, `● ${word.padEnd(9)}`)}  ${role.padEnd(5)}  ${address}`;
  });
  return [
    "",
    ...rows,
    "",
    "  The console, in your browser (this link signs you in, once):",
    `    ${styleText("cyan", consoleLink)}`,
    "",
    "  Or in another terminal:",
    ...preparation.map((line) => `    ${line}`),
    "    npx kv put greeting hello",
    "    npx kv watch --prefix greet",
    "    npx kv lock demo -- sleep 10",
    "",
    styleText("dim", `  Data, keys, logs and a token: ${dataDir}. Ctrl-C stops everything.`),
  ];
}
