/**
 * The operator's entry point: settings, logging, signals and exit codes. Everything else is in
 * `operator.ts`.
 */
import { destination, type Logger, pino } from "pino";
import { type OperatorSettings, readSettings, SettingsError } from "./controller/index.ts";
import { isKubeError, KubeConnection, loadKubeConfig, systemClock } from "./kube/index.ts";
import { createMetrics, type OperatorEnd, OperatorView, runOperator } from "./operator.ts";

/** Exit codes, as documented in docs/reference/operator.md. */
const exitCodes = {
  stopped: 0,
  /** A bug, or the API server rejects a request that the operator needs. See the log. */
  crashed: 1,
  /** The settings, the kubeconfig or the CRD are invalid, so a restart won't help. */
  configuration: 2,
  /** The Lease was lost: another process acts now. */
  leaseLost: 3,
} as const;

function readOwnSettings(): OperatorSettings {
  try {
    return readSettings({ argv: process.argv.slice(2), env: process.env });
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error;
    process.stderr.write(`${error.message}\n`);
    process.exit(exitCodes.configuration);
  }
}

/** Creates a synchronous logger, so that the last line before an exit isn't lost. */
function createLog({ logLevel, podName }: OperatorSettings): Logger {
  return pino({ level: logLevel, base: { pod: podName } }, destination({ dest: 1, sync: true }));
}

/** Signals within this time count as one: a process may get one both directly and via its group. */
const SAME_SIGNAL_MS = 1_000;

/** Handles signals: the first starts a graceful shutdown, and the second exits at once. */
function stopAtSignal(log: Logger): AbortSignal {
  const stop = new AbortController();
  let signaledAtMs = 0;
  const onSignal = (signal: string): void => {
    if (stop.signal.aborted) {
      if (performance.now() - signaledAtMs > SAME_SIGNAL_MS) process.exit(exitCodes.crashed);
      return;
    }
    signaledAtMs = performance.now();
    log.info({ signal }, "stopping");
    stop.abort();
  };
  for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, onSignal);
  return stop.signal;
}

function exitCodeOf(end: OperatorEnd, log: Logger): number {
  switch (end.type) {
    case "stopped":
      log.info({}, "stopped");
      return exitCodes.stopped;
    case "leaseLost":
      log.error({}, "lost the Lease; exiting");
      return exitCodes.leaseLost;
    case "crdRejected":
      log.fatal({ code: end.error.code }, end.error.message);
      return exitCodes.configuration;
  }
}

async function main(): Promise<number> {
  const settings = readOwnSettings();
  const log = createLog(settings);
  const die = (error: unknown): never => {
    log.fatal({ err: error }, "the operator failed");
    process.exit(exitCodes.crashed);
  };
  process.on("uncaughtException", die);
  process.on("unhandledRejection", die);
  const view = new OperatorView();
  const metrics = createMetrics(view);
  try {
    const connection = new KubeConnection({
      config: loadKubeConfig(process.env),
      clock: systemClock,
      random: Math.random,
      onResponse: (response) => metrics.noteKubeResponse(response),
    });
    const parts = { settings, log, connection, metrics, view };
    return exitCodeOf(await runOperator(parts, stopAtSignal(log)), log);
  } catch (error) {
    if (!isKubeError(error, "invalid")) return die(error);
    log.fatal({ err: error }, "couldn't connect to Kubernetes");
    return exitCodes.configuration;
  }
}

process.exit(await main());
