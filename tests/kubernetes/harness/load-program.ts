/**
 * Runs the checked workload and the ordinary clients in a pod beside the store, with nothing but
 * DNS names and the pod's own token. `Load` (load.test-kit.ts) starts it and queries it.
 *
 *   GET /               counts of acknowledged writes and ordinary requests; the last failed write
 *   GET /window         what happened to the writes since the last call
 *   GET /stop-ordinary  stops the ordinary clients; their requests and failures
 *   GET /verify         stops all clients, reads everything back and checks it
 *   GET /history        after that, everything that was checked
 */
import { readFileSync } from "node:fs";
import { KVStoreClient } from "@kvcluster/client";
import { eventually } from "../../integration/harness/polling.test-kit.ts";
import type {
  History,
  Operation,
  Violation,
} from "../../integration/linearizability/operation.test-kit.ts";
import { PlainClient } from "../../integration/linearizability/plain-client.test-kit.ts";
import { ProductClient } from "../../integration/linearizability/product-client.test-kit.ts";
import { checkWorkload } from "../../integration/linearizability/read-back.test-kit.ts";
import {
  clientsEverywhere,
  failedWrites,
  Workload,
} from "../../integration/linearizability/workload.test-kit.ts";
import {
  OrdinaryClient,
  viaAgent,
  viaCurl,
  viaCurlEach,
} from "../../integration/ordinary-clients/ordinary-client.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";
import { serveProgram } from "./program-server.ts";

/** The settings of the load program, passed as JSON in LOAD_SETTINGS. */
export interface LoadSettings {
  readonly service: string;
  readonly tokenFile: string;
  readonly prefix: string;
  readonly seed: number;
  /** Number of writers that insert keys through the Service, unless `nodes` has entries. */
  readonly writers: number;
  /** URLs of the store's pods. If set, contending clients run against each pod and the Service. */
  readonly nodes: readonly string[];
  readonly hasOrdinaryClients: boolean;
}

export interface LoadWindow {
  readonly seconds: number;
  readonly acknowledged: number;
  readonly unknown: number;
  readonly rejected: number;
  /** Longest time between two acknowledgements, all writers together. */
  readonly longestGapMs: number;
  /** The total length of all periods of more than 250 ms in which no write succeeded. */
  readonly unavailableMs: number;
  /** Number of failed writes by error code. */
  readonly reasons: Readonly<Record<string, number>>;
}

export interface LoadReport {
  readonly operations: number;
  /** The number of reads and writes that succeeded. */
  readonly responded: number;
  /** The number of acknowledged writes. */
  readonly writes: number;
  readonly rejected: number;
  readonly unknown: number;
  /** Writes of unknown outcome that took effect. */
  readonly resolved: number;
  readonly revisions: number;
  readonly violationCount: number;
  readonly violations: readonly Violation[];
  readonly ordinary: { readonly requests: number; readonly failures: readonly string[] };
}

/** A gap between acknowledged writes that is longer than this counts as unavailability. */
const GAP_MS = 250;
const VIOLATIONS_REPORTED_MAX = 5;

const settings: LoadSettings = JSON.parse(process.env["LOAD_SETTINGS"] ?? "");
const { service, tokenFile, prefix } = settings;
/** Reads the pod's token. It's read for each request, because the kubelet renews it. */
function token(): string {
  return readFileSync(tokenFile, "utf8").trim();
}

function connect(endpoints: readonly string[]): KVStoreClient {
  return new KVStoreClient({ endpoints, auth: { tokenFile } });
}

const nodes = settings.nodes.map((base) => new PlainClient(base, token));

/** Starts the workload, whose clients pause between requests to leave CPU for the store. */
function startWorkload(): Promise<Workload> {
  const options = { random: new Random(settings.seed), prefix: `${prefix}checked/` };
  const atService = (): ProductClient => new ProductClient(connect([service]));
  if (nodes.length > 0) {
    const atNodes = new ProductClient(connect(settings.nodes));
    const others = [new PlainClient(service, token), atNodes, atService()];
    return Workload.start(clientsEverywhere(nodes, others), { ...options, pauseMs: 150 });
  }
  // Each writer has its own connection, so that the Service spreads them over the nodes.
  const clients = { writers: Array.from({ length: settings.writers }, atService), readers: [] };
  return Workload.start(clients, { ...options, mix: "inserts", timeoutMs: 3_000, pauseMs: 10 });
}

function startOrdinaryClients(): readonly OrdinaryClient[] {
  const target = { base: service, token };
  const pauseMs = 150;
  return [
    OrdinaryClient.start(`${prefix}curl-1`, viaCurlEach(target), { pauseMs }),
    OrdinaryClient.start(`${prefix}curl-2`, viaCurlEach(target), { pauseMs }),
    OrdinaryClient.start(`${prefix}curl-kept`, viaCurl(target), { pauseMs, pairs: 20 }),
    OrdinaryClient.start(`${prefix}agent`, viaAgent(target), { pauseMs }),
    OrdinaryClient.idle(`${prefix}agent-idle`, target),
  ];
}

// Retries, because a Service's endpoints lag a little behind pod readiness.
const workload = await eventually("the store responds", startWorkload);
const ordinary = settings.hasOrdinaryClients ? startOrdinaryClients() : [];
let window = { fromMs: performance.now(), fromOperation: 0 };
let history: History | null = null;

function count(operations: readonly Operation[], type: Operation["outcome"]["type"]): number {
  return operations.filter(({ outcome }) => outcome.type === type).length;
}

function ordinaryRequests(): number {
  return ordinary.reduce((sum, { requests }) => sum + requests, 0);
}

/** Returns the load's statistics since the last call, splitting any ongoing outage there. */
function closeWindow(): LoadWindow {
  const { fromMs, fromOperation } = window;
  window = { fromMs: performance.now(), fromOperation: workload.operations.length };
  const operations = workload.operations.slice(fromOperation);
  const times = operations.flatMap(({ outcome, returnedAt }) =>
    outcome.type === "ok" && outcome.response.type === "written" ? [returnedAt] : [],
  );
  const gaps = [...times, window.fromMs].map((ms, i) => Math.round(ms - (times[i - 1] ?? fromMs)));
  const failed = failedWrites(operations);
  const reasons: Record<string, number> = {};
  for (const { outcome } of failed) {
    const code = ("code" in outcome ? outcome.code : undefined) ?? outcome.type;
    reasons[code] = (reasons[code] ?? 0) + 1;
  }
  return {
    seconds: Math.round((window.fromMs - fromMs) / 100) / 10,
    acknowledged: times.length,
    unknown: count(failed, "unknown"),
    rejected: count(failed, "failed"),
    longestGapMs: gaps.reduce((a, b) => Math.max(a, b)),
    unavailableMs: gaps.filter((ms) => ms > GAP_MS).reduce((a, b) => a + b, 0),
    reasons,
  };
}

async function stopOrdinaryClients(): Promise<LoadReport["ordinary"]> {
  await Promise.all(ordinary.map((client) => client.stop()));
  return { requests: ordinaryRequests(), failures: ordinary.flatMap((one) => one.failures) };
}

async function verify(): Promise<LoadReport> {
  const [ordinaryReport] = await Promise.all([stopOrdinaryClients(), workload.stop()]);
  await using client = connect([service]);
  const readers = nodes.length > 0 ? nodes : [new ProductClient(client)];
  const checked = await checkWorkload(workload, { nodes: readers, others: client });
  history = checked.history;
  const { operations, revisions } = history;
  return {
    operations: operations.length,
    responded: count(operations, "ok"),
    writes: workload.written,
    rejected: count(operations, "failed"),
    unknown: count(operations, "unknown"),
    resolved: checked.resolved.size,
    revisions: revisions.length,
    violationCount: checked.violations.length,
    violations: checked.violations.slice(0, VIOLATIONS_REPORTED_MAX),
    ordinary: ordinaryReport,
  };
}

serveProgram(async (path) => {
  workload.throwIfFailed();
  if (path === "/window") return closeWindow();
  if (path === "/stop-ordinary") return await stopOrdinaryClients();
  if (path === "/verify") return await verify();
  if (path === "/history") return history ?? {};
  const lastFailure = failedWrites(workload.operations).at(-1)?.outcome;
  return { written: workload.written, requests: ordinaryRequests(), lastFailure };
});
