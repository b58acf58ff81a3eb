/** Sums the busy time in V8's CPU profiles by source directory and by function. */
import { BundleLines } from "./bundle-lines.ts";

interface ProfileNode {
  readonly id: number;
  readonly callFrame: {
    readonly functionName: string;
    readonly url: string;
    readonly lineNumber: number;
  };
}

interface Profile {
  /** When the profile started, in microseconds of the monotonic clock. */
  readonly startTime: number;
  readonly nodes: readonly ProfileNode[];
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

const IDLE: ReadonlySet<string> = new Set(["(idle)", "(root)"]);

/** Returns the group of a source file in a profile: a directory like `node/raft`, or a package. */
function directoryOf(url: string): string {
  const ours = /\/(node|client|protocol)\/(?:dist|src)\/(?:([\w-]+)\/)?/.exec(url);
  if (ours !== null) return `${ours[1]}/${ours[2] ?? ""}`;
  const [, name] = /\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(url) ?? [];
  return name ?? (url.startsWith("node:") ? url : url === "" ? "(native)" : url);
}

function fileOf(url: string): string {
  return url.replace(/^.*\/(?=[^/]+\/[^/]+$)/, "");
}

/** The measured period, in microseconds of the monotonic clock (`process.hrtime`). */
export interface Window {
  readonly from: number;
  readonly to: number;
}

/** The busy microseconds of one kind of thread: by directory, by function and in total. */
interface Shares {
  readonly directories: Map<string, number>;
  readonly functions: Map<string, number>;
  busy: number;
}

/** Formats the microseconds per request by directory and by function, for each kind of thread. */
export function profileShares(
  texts: readonly string[],
  window: Window,
  { requests, top }: { readonly requests: number; readonly top: number },
): string[] {
  const kinds = new Map<string, Shares>();
  for (const text of texts) {
    const profile: Profile = JSON.parse(text);
    const kind = profile.nodes.some(isOfStore) ? "writer thread" : "main thread";
    const shares = kinds.get(kind) ?? { directories: new Map(), functions: new Map(), busy: 0 };
    kinds.set(kind, shares);
    addProfile(shares, profile, window);
  }
  return [...kinds].flatMap(([kind, { directories, functions, busy }]) => [
    `\n${kind}: ${(busy / requests).toFixed(1)} µs a request (wall clock while busy)`,
    ...table("by directory or native function", directories, { requests, top }),
    ...table("by function", functions, { requests, top }),
  ]);
}

function isOfStore({ callFrame }: ProfileNode): boolean {
  return callFrame.url.endsWith("/writer-thread.js");
}

function addProfile(shares: Shares, profile: Profile, { from, to }: Window): void {
  const lines = new BundleLines();
  const nodes = new Map(
    profile.nodes.map(({ id, callFrame: { functionName, url, lineNumber } }) => [
      id,
      { functionName, url: lines.sourceOf(url, lineNumber) },
    ]),
  );
  let at = profile.startTime;
  for (const [i, id] of profile.samples.entries()) {
    const micros = profile.timeDeltas[i] ?? 0;
    at += micros;
    const frame = nodes.get(id);
    if (frame === undefined || IDLE.has(frame.functionName) || at < from || at > to) continue;
    const native = frame.functionName || "(native)";
    add(shares.directories, frame.url === "" ? native : directoryOf(frame.url), micros);
    add(shares.functions, `${frame.functionName || "(anonymous)"} ${fileOf(frame.url)}`, micros);
    shares.busy += micros;
  }
}

function add(sums: Map<string, number>, name: string, micros: number): void {
  sums.set(name, (sums.get(name) ?? 0) + micros);
}

function table(
  title: string,
  shares: ReadonlyMap<string, number>,
  { requests, top }: { readonly requests: number; readonly top: number },
): string[] {
  return [
    `  ${title}`,
    ...[...shares]
      .sort(([, a], [, b]) => b - a)
      .slice(0, top)
      .map(([name, micros]) => `${(micros / requests).toFixed(1).padStart(8)}  ${name}`),
  ];
}
