/**
 * `make run`: starts the local cluster, shows how to use it, and runs until it gets a signal.
 */

import { KVClientError } from "@kvcluster/client";
import { LaunchError, messageOf } from "./launch-error.ts";
import {
  type LaunchSettings,
  LOCAL_HOST,
  readLaunchSettings,
  variablesHelp,
} from "./launch-settings.ts";
import { Launcher } from "./launcher.ts";
import { runSamples } from "./samples.ts";
import {
  describeCluster,
  displayPath,
  exportLine,
  type Found,
  LiveScreen,
  renderLiveStatus,
} from "./screen.ts";
import { defaultWaitLimits } from "./waiting.ts";

const REFRESH_MS = 1_000;

/** The live status display, or null if the output isn't a terminal. */
const screen = process.stdout.isTTY ? new LiveScreen(process.stdout) : null;

function print(line: string): void {
  if (screen === null) console.log(line);
  else screen.print(line);
}

/** Why the cluster stops; `error` is null if the user stopped it. */
interface StopReason {
  readonly error: unknown;
}

/** Resolves at the first signal or error that stops the cluster. Later ones are ignored. */
function waitForStop(): Promise<StopReason> {
  return new Promise((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      process.on(signal, () => resolve({ error: null }));
    }
    // Stop if the output closes, as in `make run | head`, or the cluster would run unnoticed.
    for (const stream of [process.stdout, process.stderr]) {
      stream.on("error", () => resolve({ error: null }));
    }
    // Stop the nodes after an uncaught error, or their processes would outlive the launcher.
    process.on("uncaughtException", (error) => resolve({ error }));
  });
}

function describe(error: unknown): string {
  // A stack trace helps only with a bug, not with a failed request or a full disk.
  if (error instanceof LaunchError || error instanceof KVClientError) return error.message;
  if (error instanceof Error && "syscall" in error) return error.message;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

async function showSamples({ address, token }: Launcher): Promise<void> {
  print("Samples:\n");
  const unexpected = await runSamples({ address, token, print });
  if (unexpected > 0) print(`${unexpected} of the samples got an unexpected response`);
}

function partsOf(launcher: Launcher, { dataDir, etcdPortBase }: LaunchSettings): Found {
  const { address: balancer, consoleLink, tokenFile, caFile } = launcher;
  const etcdAddress = `${LOCAL_HOST}:${etcdPortBase}`;
  return { balancer, etcdAddress, consoleLink, tokenFile, caFile, dataDir, cwd: process.cwd() };
}

async function startAndShow(launcher: Launcher, settings: LaunchSettings): Promise<void> {
  const startedMs = performance.now();
  await launcher.start();
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1);
  const found = await launcher.describeData();
  const count = launcher.nodes.length === 1 ? "1 node" : `${launcher.nodes.length} nodes`;
  const shards = launcher.shards === 1 ? "" : ` in ${launcher.shards} shards`;
  print(`Started ${count}${shards} and a load balancer in ${seconds} s. ${found}.`);
  // By default, show sample requests only for a new store, and only without a terminal.
  const isFirst = launcher.isNew && screen === null;
  if (settings.showsSamples ?? isFirst) await showSamples(launcher);
  if (screen !== null) return;
  const { nodes, token } = launcher;
  for (const line of describeCluster({ ...partsOf(launcher, settings), nodes, token })) print(line);
}

function showLive(live: LiveScreen, launcher: Launcher, settings: LaunchSettings): void {
  const parts = partsOf(launcher, settings);
  const dataDir = displayPath(parts.cwd, parts.dataDir);
  const { consoleLink, etcdAddress } = parts;
  const preparation = exportLine(parts);
  const nodes = launcher.nodeStates();
  live.show(renderLiveStatus({ nodes, consoleLink, etcdAddress, dataDir, preparation }));
}

async function main(): Promise<number> {
  const stopped = waitForStop();
  let launcher: Launcher | null = null;
  let exitCode = 0;
  try {
    const settings = readLaunchSettings(process.env, process.cwd());
    launcher = new Launcher({ settings, env: process.env, limits: defaultWaitLimits, print });
    print(`Starting the local cluster in ${settings.dataDir}`);
    const started = startAndShow(launcher, settings);
    const early = await Promise.race([started.then(() => null), stopped]);
    if (early !== null) {
      started.catch((error: unknown) => print(`stopped while starting: ${messageOf(error)}`));
    }
    const running = launcher;
    const show = (): void => (screen === null ? undefined : showLive(screen, running, settings));
    const timer = early === null ? setInterval(show, REFRESH_MS) : undefined;
    const { error } = early ?? (await stopped);
    clearInterval(timer);
    screen?.show([]);
    if (error !== null) throw error;
    print("\nStopping");
  } catch (error) {
    console.error(`\nThe local cluster failed:\n${describe(error)}`);
    exitCode = 1;
  }
  await launcher?.stop();
  if (exitCode === 0) print("Stopped. The data is kept for the next start.");
  return exitCode;
}

if (process.argv.includes("--help") || process.argv.includes("-h")) {
  print(`make run: starts a cluster on this machine.\n\nEnvironment:\n${variablesHelp()}`);
} else {
  process.exitCode = await main();
}
