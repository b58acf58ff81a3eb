/**
 * Runs three real nodes in this process, and sends the work of each load to the parent process.
 * V8's precise coverage counts the calls of our functions and our dependencies', but not of Node's,
 * which differ between its versions.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { registerHooks } from "node:module";
import type { Member } from "./clients.test-kit.ts";
import type { Cost, Costs } from "./costs.test-kit.ts";
import { advance, onCall, tallies, tally } from "./lockstep.test-kit.ts";

const ROOT = new URL("../../../", import.meta.url).href;
/** Marks the clients' own copies of the modules that they share with the nodes. */
const UNCOUNTED = "?client";
/** The time between two rounds of a load, as at 200 requests a second. */
const ROUND_MS = 5;
/**
 * The size of the kernel's socket buffers may split concurrent requests into one more batch. That
 * takes at most this many messages, syncs or handovers. Loads of single requests have no margin.
 */
const BATCH_COUNT_MAX = 6;

const [{ members, token }] = await once(process, "message");
registerHooks({
  resolve(specifier, context, next) {
    const found = next(specifier, context);
    const isClient = context.parentURL?.endsWith(UNCOUNTED) && found.url.startsWith(ROOT);
    return isClient ? { ...found, url: found.url + UNCOUNTED } : found;
  },
});
const { form, loads }: typeof import("./loads.test-kit.ts") = await import(
  `./loads.test-kit.ts${UNCOUNTED}`
);
const inspector = new Session();
inspector.connect();
await inspector.post("Profiler.enable");
await inspector.post("Profiler.startPreciseCoverage", { callCount: true });

/** Returns the work since the last call, for one of this many operations. */
async function takeCost(operations: number): Promise<Cost> {
  const functions: Record<string, number> = {};
  for (const script of (await inspector.post("Profiler.takePreciseCoverage")).result) {
    const { url } = script;
    if (!url.startsWith("file:") || url.startsWith(`${ROOT}tests/`) || url.endsWith(UNCOUNTED))
      continue;
    const file = url.replace(ROOT, "").replaceAll(/^node\/src\/|^.*node_modules\/|\?.*/g, "");
    for (const { functionName, ranges } of script.functions) {
      const [name, calls] = [`${file} ${functionName || "(anonymous)"}`, ranges[0]?.count ?? 0];
      functions[name] = (functions[name] ?? 0) + calls / operations;
      tally("calls", calls);
    }
  }
  const counts = Object.fromEntries([...tallies].map(([name, sum]) => [name, sum / operations]));
  tallies.clear();
  return { counts, functions };
}

async function addCounters(): Promise<void> {
  const { Replica } = await import("../../../node/src/replica/index.ts");
  const { RocksEngine } = await import("../../../node/src/storage/engine/rocksdb.ts");
  const { LogAppender } = await import("../../../node/src/storage/log/appender.ts");
  const { TcpTransport } = await import("../../../node/src/transport/index.ts");
  const engine = RocksEngine.prototype;
  onCall(LogAppender.prototype, "append", ({ entries }) => tally("entries", entries.length));
  onCall(TcpTransport.prototype, "send", () => tally("messages"));
  onCall(Replica.prototype, "readBarrier", () => tally("barriers"));
  onCall(engine, "getMany", (keys) => tally("lookups", keys.length));
  onCall(engine, "getCached", (keys) => tally("lookups", keys.length));
  onCall(engine, "iterate", () => tally("iterators"));
  onCall(engine, "write", (batch, { sync }) => {
    tally("rows", batch.operations);
    tally("syncs", Number(sync));
  });
  // These two run in other threads, whose timing would decide what is cached.
  engine.suggestFlush = () => tally("syncs");
  engine.writeBack = (done) => {
    tally("syncs");
    setImmediate(done, undefined);
  };
}

async function start({ configFile }: Member): Promise<void> {
  const { pino } = await import("pino");
  const { loadConfig } = await import("../../../node/src/config/index.ts");
  const { createRealRuntime, realRuntime } = await import("../../../node/src/runtime/index.ts");
  const { startNodeProcess } = await import("../../../node/src/server/node-process.ts");
  const { StandardOutput } = await import("../../../node/src/server/standard-output.ts");
  const config = loadConfig({
    argv: ["--config", configFile],
    env: {},
    readFile: (path) => readFileSync(path, "utf8"),
    memoryBytes: 4 * 2 ** 30,
  });
  const stdout = new StandardOutput(process.stdout.fd);
  const log = pino({ level: "error" }, stdout);
  await startNodeProcess({ config, log, stdout, runtime: createRealRuntime(realRuntime.fatal) });
}

await addCounters();
for (const member of members) await start(member);
await form(members, token, advance);
const costs: Costs = { startup: await takeCost(1) };
for (const [name, { rounds, inFlight = 1, prepare }] of Object.entries(loads)) {
  using cleanup = new DisposableStack();
  const operation = await prepare(cleanup);
  for (let round = 0; round <= rounds; round += 1) {
    await Promise.all(Array.from({ length: inFlight }, (_, n) => operation(round * inFlight + n)));
    await advance(ROUND_MS);
    if (round > 0) continue;
    // Begin at the same point between the periodic tasks, whatever the earlier loads took.
    await advance(2000 - (performance.now() % 1000));
    await takeCost(1);
  }
  // The writer threads get the last changes within this time.
  await advance(100);
  const margin = inFlight > 1 ? BATCH_COUNT_MAX / (rounds * inFlight) : 0;
  costs[name] = { ...(await takeCost(rounds * inFlight)), margin };
}
process.send?.(costs, () => process.exit(0));
