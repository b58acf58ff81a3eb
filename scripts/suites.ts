/**
 * Which suite a test file belongs to, and how each suite runs. A test file is named *.test.ts and
 * found by its place: tests/<suite>/ or, beside the code, by its name.
 */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { whyNoPowerLoss } from "./power-loss.ts";

export interface Suite {
  readonly name: string;
  /**
   * Files of the same lane run one at a time: each keeps several nodes or a browser busy.
   * Left out: the suite's files run beside any others.
   */
  readonly lane?: "nodes" | "browser";
  /** `make test` fails when a required suite has no test file: a lost suite must not look green. */
  readonly required: boolean;
  /** Files that `make test` leaves to `make test-all`. */
  readonly long?: RegExp;
  /** Files that run last, with nothing beside them: a busy machine could make them fail. */
  readonly alone?: RegExp;
  /** A file that takes longer than this hangs. Left out: 20 minutes. */
  readonly fileMinutesMax?: number;
  /** Why this machine can't run the suite; null if it can. `make test` reports it and goes on. */
  readonly findObstacle?: () => string | null;
}

/** Debian's headless shell needs less than half the processor time of its whole Chromium. */
const headlessShell = "/usr/bin/chromium-headless-shell";
export const browserProgram: string =
  process.env["CHROMIUM"] ?? (existsSync(headlessShell) ? headlessShell : "/usr/bin/chromium");

function whyNoBrowser(): string | null {
  if (existsSync(browserProgram)) return null;
  return `there is no ${browserProgram}: install chromium, or set CHROMIUM to the path of one`;
}

/** Real clients of etcd: `etcdctl`, and the API server of Kubernetes. */
function whyNoEtcdClients(): string | null {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const missing = ["etcdctl", "kube-apiserver"].filter(
    (name) => !folders.some((folder) => existsSync(join(folder, name))),
  );
  return missing.length === 0 ? null : `no ${missing.join(" and no ")} in PATH`;
}

/** All but nodes that crash, join, catch up and take transactions. */
const mostOfCluster = /cluster\/(?!(balancer|crash|membership|snapshot|transactions)\.)/;

/** They fail after an election that they didn't cause. */
const countingElections = /\/(loss|repair|roll|scale|settled)\./;

/** In the order in which they start: the slow ones first, so that none is left for the end. */
export const suites: readonly Suite[] = [
  { name: "e2e", lane: "nodes", required: false, fileMinutesMax: 30, alone: countingElections },
  { name: "cluster", lane: "nodes", required: true, long: mostOfCluster },
  { name: "linearizability", lane: "nodes", required: true, long: /robustness\.test/ },
  { name: "console", lane: "browser", required: false, findObstacle: whyNoBrowser },
  { name: "power-cuts", required: true, findObstacle: whyNoPowerLoss },
  { name: "local", required: true },
  { name: "simulation", required: true },
  { name: "operator", required: true },
  { name: "security", required: true },
  { name: "unit", required: true },
  { name: "paper", required: true },
  { name: "golden", required: true },
  { name: "auth-matrix", required: true },
  { name: "fuzz", required: true },
  { name: "tidy", required: true },
  { name: "etcd", lane: "nodes", required: false, findObstacle: whyNoEtcdClients },
  { name: "newcomer", required: false },
  { name: "e2e-full", lane: "nodes", required: false, fileMinutesMax: 70 },
  { name: "slow-links", lane: "nodes", required: false, fileMinutesMax: 40 },
  { name: "arm64", lane: "nodes", required: false, fileMinutesMax: 60 },
  // After e2e's monitoring, which brings the kinds of prometheus-operator: it checks those too.
  { name: "kubernetes", lane: "nodes", required: false },
];

/**
 * Run only when asked for by name: suites that need a Kubernetes (KUBECONFIG, or the lab), clients
 * of etcd, a browser (`console`), npm's registry (`newcomer`), a network of their own
 * (`slow-links`) or an emulator (`arm64`).
 */
export const suitesByRequestOnly: ReadonlySet<string> = new Set([
  "console",
  "etcd",
  "kubernetes",
  "newcomer",
  "e2e",
  "e2e-full",
  "slow-links",
  "arm64",
]);

const suiteByFileName: readonly (readonly [RegExp, string])[] = [
  [/^paper[.-]/, "paper"],
  [/^golden[.-]/, "golden"],
  [/^auth-matrix[.-]/, "auth-matrix"],
  [/(^|[.-])fuzz[.-]/, "fuzz"],
  [/^simulation[.-]/, "simulation"],
];

/** The suite of a test file, from its path relative to the repository's root. */
export function suiteOf(path: string): string {
  const directory = /^tests\/([^/]+)\//.exec(path)?.[1];
  if (directory !== undefined) return directory;
  const fileName = path.slice(path.lastIndexOf("/") + 1);
  return suiteByFileName.find(([pattern]) => pattern.test(fileName))?.[1] ?? "unit";
}

/** `node --test` gives each file a process, and most take less time than loading their code. */
const sharingSuites: ReadonlySet<string> = new Set(["unit", "paper", "golden", "auth-matrix"]);

/** Their tests change what belongs to the process, such as its standard input, or run others. */
const foldersAlone: ReadonlySet<string> = new Set(["client/src/cli", "scripts"]);

/** Test files with the same key run in one process, one after the other. */
export function processKeyOf(path: string): string {
  const suite = suiteOf(path);
  const folder = path.slice(0, path.lastIndexOf("/"));
  const isShared = sharingSuites.has(suite) && !foldersAlone.has(folder);
  return isShared ? `${suite} ${folder}` : path;
}

/** Test files that run in one process: mostly one. */
export interface Run {
  readonly paths: readonly string[];
  readonly suite: Suite;
}

const isAlone = ({ paths, suite }: Run): boolean => paths.some((path) => suite.alone?.test(path));

/** Which of those that wait starts now, if a core is free. */
export function nextRun(waiting: readonly Run[], running: readonly Run[]): Run | undefined {
  if (running.some(isAlone)) return undefined;
  const hasFreeLane = ({ suite: { lane } }: Run): boolean =>
    lane === undefined || running.every(({ suite }) => suite.lane !== lane);
  const next = waiting.find((run) => !isAlone(run) && hasFreeLane(run));
  return next ?? (running.length === 0 ? waiting[0] : undefined);
}
