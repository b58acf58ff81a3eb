/**
 * `make run`: starts the local cluster, shows how to talk to it, stays until it is told to stop.
 */
import { LaunchError, messageOf } from "./launch-error.ts";
import { type LaunchSettings, readLaunchSettings, variablesHelp } from "./launch-settings.ts";
import { Launcher } from "./launcher.ts";
import { LiveScreen } from "./live-screen.ts";
import { renderLiveStatus } from "./live-status.ts";
import { runSamples } from "./samples.ts";
import { describeCluster, exportLine, type Found, placeIn } from "./screen.ts";

const LOOK_MS = 1_000;

/** null: whoever reads this isn't a person at a terminal. */
const screen = process.stdout.isTTY ? new LiveScreen(process.stdout) : null;

function say(line: string): void {
  if (screen === null) console.log(line);
  else screen.say(line);
}

/** Why the cluster stops; `error` is null when somebody wanted it. */
interface StopReason {
  readonly error: unknown;
}

/** Resolves at the first reason; further ones change nothing: stopping is bounded anyway. */
function untilToldToStop(): Promise<StopReason> {
  return new Promise((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      process.on(signal, () => resolve({ error: null }));
    }
    // `make run | head`: nobody sees any more that a cluster runs here.
    for (const stream of [process.stdout, process.stderr]) {
      stream.on("error", () => resolve({ error: null }));
    }
    // The nodes are processes of their own: if this one just crashed, they would go on without it.
    process.on("uncaughtException", (error) => resolve({ error }));
  });
}

function describe(error: unknown): string {
  if (error instanceof LaunchError) return error.message;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

async function showSamples({ address, token }: Launcher): Promise<void> {
  say("Samples:\n");
  const unexpected = await runSamples({ address, token, say });
  if (unexpected > 0) say(`${unexpected} of the samples did not respond as expected`);
}

function partsOf(launcher: Launcher, { dataDir }: LaunchSettings): Found {
  const { address: balancer, consoleLink, tokenFile, caFile } = launcher;
  return { balancer, consoleLink, tokenFile, caFile, dataDir, cwd: process.cwd() };
}

async function startAndShow(launcher: Launcher, settings: LaunchSettings): Promise<void> {
  const startedMs = performance.now();
  await launcher.start();
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1);
  const found = await launcher.describeData();
  say(`${launcher.nodes.length} nodes and the balancer run, after ${seconds} s; ${found}.`);
  // A person at a terminal tries it with the console, or the commands that stay on the screen.
  const isFirst = launcher.isNew && screen === null;
  if (isFirst || settings.showsSamples) await showSamples(launcher);
  if (screen !== null) return;
  const { nodes, token } = launcher;
  for (const line of describeCluster({ ...partsOf(launcher, settings), nodes, token })) say(line);
}

function showLive(live: LiveScreen, launcher: Launcher, settings: LaunchSettings): void {
  const parts = partsOf(launcher, settings);
  const dataDir = placeIn(parts.cwd, parts.dataDir);
  const { consoleLink } = parts;
  const preparation = exportLine(parts);
  const nodes = launcher.look();
  live.show(renderLiveStatus({ nodes, consoleLink, dataDir, preparation }));
}

async function main(): Promise<number> {
  const stopped = untilToldToStop();
  let launcher: Launcher | null = null;
  let exitCode = 0;
  try {
    const settings = readLaunchSettings(process.env, process.cwd());
    launcher = new Launcher({ settings, env: process.env, say });
    say(`Starting the local cluster in ${settings.dataDir}`);
    const started = startAndShow(launcher, settings);
    const early = await Promise.race([started.then(() => null), stopped]);
    if (early !== null) {
      started.catch((error: unknown) => say(`stopped while starting: ${messageOf(error)}`));
    }
    const running = launcher;
    const show = (): void => (screen === null ? undefined : showLive(screen, running, settings));
    const timer = early === null ? setInterval(show, LOOK_MS) : undefined;
    const { error } = early ?? (await stopped);
    clearInterval(timer);
    screen?.show([]);
    if (error !== null) throw error;
    say("\nStopping");
  } catch (error) {
    console.error(`\nThe local cluster does not run:\n${describe(error)}`);
    exitCode = 1;
  }
  await launcher?.stop();
  if (exitCode === 0) say("Stopped; the data stays where it is.");
  return exitCode;
}

if (process.argv.includes("--help") || process.argv.includes("-h")) {
  say(`make run: a cluster of real nodes on this machine.\n\nEnvironment:\n${variablesHelp()}`);
} else {
  process.exitCode = await main();
}
