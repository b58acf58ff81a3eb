/**
 * Assigns each test file to a suite and a tier, and decides which files may run at the same time.
 *
 * A suite is a directory under tests/, such as tests/conformance or tests/integration/cluster.
 * Tests beside the code are the suite `unit`, unless their
 * name says otherwise (`paper`, `fuzz`). A file is in its suite's tier, except that
 * `*.long.test.ts` is always in the long tier.
 */
import { existsSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { whyNoPowerLoss } from "./power-loss.ts";

/** Each tier is named after the make target that runs it. */
export const TIERS = ["check", "test", "test-integration", "e2e", "test-long"] as const;
export type Tier = (typeof TIERS)[number];

export interface Suite {
  readonly name: string;
  readonly tier: Tier;
  /** A resource that suites share. Test files that name the same one run one at a time. */
  readonly lane?: "kubernetes";
  /** The suite's files run alone, because they need both cores or start their own Kubernetes. */
  readonly isExclusive?: true;
  /** Time limit for one file. Defaults to 20 minutes. */
  readonly fileMinutesMax?: number;
  /** Returns why this machine can't run the suite, or null if it can. */
  readonly findObstacle?: () => string | null;
}

/** Debian's headless shell needs less than half the CPU time of its whole Chromium. */
const HEADLESS_SHELL = "/usr/bin/chromium-headless-shell";
export const browserProgram: string =
  process.env["CHROMIUM"] ?? (existsSync(HEADLESS_SHELL) ? HEADLESS_SHELL : "/usr/bin/chromium");

function whyNoBrowser(): string | null {
  if (existsSync(browserProgram)) return null;
  return `there is no ${browserProgram}: install chromium, or set CHROMIUM to the path of one`;
}

const LAB_PROGRAMS: readonly string[] = ["etcd", "etcdctl", "kube-apiserver"];

function needs(...programs: readonly string[]): () => string | null {
  return () => {
    const directories = (process.env["PATH"] ?? "").split(delimiter);
    const missing = programs.filter(
      (name) => !directories.some((at) => existsSync(join(at, name))),
    );
    const fromLab = missing.filter((name) => LAB_PROGRAMS.includes(name));
    const advice = fromLab.length === 0 ? "" : `: make lab installs ${fromLab.join(", ")}`;
    return missing.length === 0 ? null : `${missing.join(", ")} not found in PATH${advice}`;
  };
}

function whyNoNetworkNamespaces(): string | null {
  if (process.getuid?.() !== 0) return "only root may create network namespaces";
  return needs("unshare", "ip", "tc", "ethtool")();
}

function whyNoArm64Emulation(): string | null {
  if (existsSync("/usr/aarch64-linux-gnu/lib")) return needs("buildah", "qemu-aarch64-static")();
  return "there are no libraries for arm64: install g++-aarch64-linux-gnu";
}

function whyNoSpace(gigabytes: number): string | null {
  const { bavail, bsize } = statfsSync(tmpdir());
  const free = Math.floor((bavail * bsize) / 1e9);
  if (free >= gigabytes) return null;
  return `it needs ${gigabytes} GB in ${tmpdir()}, which has ${free} GB free: set TMPDIR`;
}

function whyNoControlGroups(): string | null {
  return process.getuid?.() === 0 ? null : "only root may limit the resources of a process";
}

/** All test suites in starting order. Slow ones come first, so that none is left for the end. */
export const suites: readonly Suite[] = [
  { name: "e2e", tier: "e2e", lane: "kubernetes", fileMinutesMax: 30 },
  { name: "kubernetes", tier: "e2e", lane: "kubernetes" },

  { name: "linearizability", tier: "test-integration" },
  {
    name: "power-cuts",
    tier: "test-integration",
    fileMinutesMax: 70,
    findObstacle: whyNoPowerLoss,
  },
  { name: "cluster", tier: "test-integration" },
  { name: "sharding", tier: "test-integration" },
  { name: "archive", tier: "test-integration", findObstacle: needs("micromamba") },
  { name: "compatibility", tier: "test-integration", findObstacle: needs("tar") },
  {
    name: "packages",
    tier: "test-integration",
    findObstacle: needs("micromamba", "script", "etcd", "etcdctl"),
  },
  { name: "local", tier: "test-integration" },
  { name: "console", tier: "test-integration", findObstacle: whyNoBrowser },
  { name: "etcd", tier: "test-integration", findObstacle: needs("etcd", "etcdctl") },
  { name: "s3", tier: "test-integration", findObstacle: needs("micromamba") },
  { name: "costs", tier: "test-integration", findObstacle: needs("g++") },
  // This suite runs alone, because it checks which nodes lack CPU time.
  {
    name: "slowness",
    tier: "test-integration",
    isExclusive: true,
    findObstacle: () => whyNoControlGroups() ?? needs("g++")(),
  },
  { name: "languages", tier: "test-integration" },
  { name: "security", tier: "test-integration" },
  { name: "operator-process", tier: "test-integration" },
  { name: "operator", tier: "test-integration", fileMinutesMax: 60 },

  { name: "simulation", tier: "test", fileMinutesMax: 90 },
  { name: "smoke", tier: "test" },
  { name: "unit", tier: "test" },
  { name: "paper", tier: "test" },
  { name: "golden", tier: "test" },
  { name: "auth-matrix", tier: "test" },
  { name: "fuzz", tier: "test" },

  { name: "tidy", tier: "check" },

  { name: "newcomer", tier: "test-long" },
  { name: "release", tier: "test-long" },
  { name: "arm64", tier: "test-long", fileMinutesMax: 60, findObstacle: whyNoArm64Emulation },
  // This suite runs alone. A stopping node closes connections that are idle for a second, and a
  // client that waits that long for a CPU could send its next request just as they close.
  { name: "ordinary-clients", tier: "test-long", isExclusive: true },
  // This suite runs alone, or the operator would wait so long for a core that it loses its Lease.
  {
    name: "e2e-full",
    tier: "test-long",
    lane: "kubernetes",
    isExclusive: true,
    fileMinutesMax: 70,
  },
  {
    name: "e2e-docs",
    tier: "test-long",
    lane: "kubernetes",
    isExclusive: true,
    fileMinutesMax: 70,
    findObstacle: needs("etcd", "etcdctl", "openssl", "script"),
  },
  // This suite has no lane, so that its local part can run without a Kubernetes.
  {
    name: "upgrade",
    tier: "test-long",
    isExclusive: true,
    fileMinutesMax: 70,
    findObstacle: needs("git", "tar"),
  },
  {
    name: "conformance",
    tier: "test-long",
    isExclusive: true,
    fileMinutesMax: 60,
    findObstacle: needs("go", "etcd", "etcdctl"),
  },
  {
    name: "ecosystem",
    tier: "test-long",
    isExclusive: true,
    fileMinutesMax: 60,
    findObstacle: needs("apt-get", "go", "micromamba", "kube-apiserver"),
  },
  {
    name: "slow-links",
    tier: "test-long",
    isExclusive: true,
    fileMinutesMax: 60,
    findObstacle: whyNoNetworkNamespaces,
  },
  {
    name: "kubernetes-on-kvcluster",
    tier: "test-long",
    isExclusive: true,
    fileMinutesMax: 40,
    findObstacle: needs("kube-apiserver"),
  },
  {
    name: "large-store",
    tier: "test-long",
    isExclusive: true,
    fileMinutesMax: 240,
    findObstacle: () =>
      whyNoSpace(Math.ceil(Number(process.env["KEYS"] || 20_000_000) * 3.2e-6)) ??
      whyNoControlGroups() ??
      needs("go")(),
  },
  {
    name: "large-kubernetes",
    tier: "test-long",
    isExclusive: true,
    fileMinutesMax: 120,
    findObstacle: () => whyNoSpace(10) ?? needs("go", "etcd", "kube-apiserver")(),
  },
  {
    name: "control-planes",
    tier: "test-long",
    isExclusive: true,
    fileMinutesMax: 40,
    findObstacle: () => whyNoSpace(10) ?? needs("kube-apiserver")(),
  },
  {
    name: "soak",
    tier: "test-long",
    isExclusive: true,
    fileMinutesMax: 150,
    findObstacle: () => whyNoSpace(5) ?? whyNoControlGroups(),
  },
];

const SUITE_BY_FILE_NAME: readonly (readonly [RegExp, string])[] = [
  [/^paper[.-]/, "paper"],
  [/(^|[.-])fuzz[.-]/, "fuzz"],
];

/**
 * Returns the suite of a test file.
 *
 * @param path Relative to the repository's root.
 * @throws Error if the file is in a directory of tests/ that isn't listed in `suites`.
 */
export function suiteOf(path: string): Suite {
  const fileName = path.slice(path.lastIndexOf("/") + 1);
  const [, directory, subdirectory] = /^tests\/([^/]+)\/(?:([^/]+)\/)?/.exec(path) ?? [];
  const name =
    suites.find((one) => one.name === subdirectory)?.name ??
    directory ??
    SUITE_BY_FILE_NAME.find(([pattern]) => pattern.test(fileName))?.[1] ??
    "unit";
  const suite = suites.find((one) => one.name === name);
  if (suite === undefined)
    throw new Error(`${path} is in no tier: add ${name} to scripts/suites.ts`);
  return suite;
}

export function tierOf(path: string): Tier {
  return path.endsWith(".long.test.ts") ? "test-long" : suiteOf(path).tier;
}

/** Reports whether a file runs in a tier. The long tier also repeats all the other tiers. */
export function isInTier(path: string, tier: Tier): boolean {
  return tier === "test-long" ? tierOf(path) !== "check" : tierOf(path) === tier;
}

/** Reports whether a `SUITE=` word selects a file, as a suite name or as part of its path. */
export function isNamedBy(path: string, word: string): boolean {
  const isSuite = suites.some(({ name }) => name === word);
  return isSuite ? suiteOf(path).name === word : path.includes(word);
}

/** Test files that run in one process, one after the other. */
export interface Run {
  readonly paths: readonly string[];
  readonly suite: Suite;
}

/** Most files of these suites take less time to run than to load, so they share processes. */
const SHARING_SUITES: ReadonlySet<string> = new Set([
  "unit",
  "paper",
  "golden",
  "auth-matrix",
  "operator",
  "simulation",
  "tidy",
]);

/** Test files that run in their own process, as they alter it, run other tests or are slow. */
const ISOLATED_FILES = /^(scripts|console\/src)\/[^/]+$|\.long\.test\.ts$/;

/**
 * Each of these directories shares a process with its subdirectories, which load much the same
 * modules. The first match counts. Any other directory has a process of its own.
 */
const SHARING_TREES: readonly string[] = [
  "cli/src/kubectl/",
  "cli/",
  "client/",
  "console/",
  "node/src/api/http/",
  "node/src/api/",
  "node/src/auth/",
  "node/src/service/",
  "node/src/storage/",
  "node/src/transport/",
  "node/",
  "operator/src/model/",
  "operator/",
  // Split the operator's simulations by first letter, as they take too long in one process.
  "tests/simulation/operator/r",
  "tests/simulation/operator/s",
];

function processKeyOf(path: string): string {
  const { name } = suiteOf(path);
  if (!SHARING_SUITES.has(name) || ISOLATED_FILES.test(path)) return path;
  return `${name} ${SHARING_TREES.find((tree) => path.startsWith(tree)) ?? dirname(path)}`;
}

/** Groups files into processes, in the order in which they should start. */
export function planRuns(paths: readonly string[]): readonly Run[] {
  return suites.flatMap((suite) => {
    const own = paths.filter((path) => suiteOf(path) === suite);
    return [...Map.groupBy(own, processKeyOf).values()].map((group) => ({ paths: group, suite }));
  });
}

/** Returns the next test run to start, if any. Runs that need the whole machine come last. */
export function nextRun(waiting: readonly Run[], running: readonly Run[]): Run | undefined {
  if (running.some(({ suite }) => suite.isExclusive)) return undefined;
  const mayStart = ({ suite: { lane, isExclusive } }: Run): boolean =>
    !isExclusive && (lane === undefined || running.every(({ suite }) => suite.lane !== lane));
  return waiting.find(mayStart) ?? (running.length === 0 ? waiting[0] : undefined);
}
