/**
 * Applies `--commands` random commands to the state storage and compares its responses with the
 * reference model. It stops at the first difference and prints the seed that repeats it.
 */
import { parseArgs } from "node:util";
import { type ModelOptions, type ModelStats, runModel } from "../../node/testing/mvcc/model-run.ts";

function readArguments(): { readonly commands: number; readonly seed: number } {
  const { values } = parseArgs({
    options: { commands: { type: "string", default: "1000000" }, seed: { type: "string" } },
  });
  const fresh = Math.floor(Date.now() / 1000) % 1_000_000_000;
  return { commands: Number(values.commands), seed: Number(values.seed ?? fresh) };
}

/** Picks a run's size. Most are short, some outlast the hash history, and some use RocksDB. */
function optionsOf(seed: number): ModelOptions {
  if (seed % 20 === 0) return { seed, engine: "memory", entries: 100_000 };
  if (seed % 20 === 10) return { seed, engine: "rocksdb", entries: 5_000 };
  return { seed, engine: "memory", entries: 10_000 };
}

const total: ModelStats = { commands: 0, responses: 0, restarts: 0, snapshots: 0, rotations: 0 };
const { commands, seed: first } = readArguments();
let seed = first;
for (; total.commands < commands; seed += 1) {
  const stats = await runModel(optionsOf(seed));
  total.commands += stats.commands;
  total.responses += stats.responses;
  total.restarts += stats.restarts;
  total.snapshots += stats.snapshots;
  total.rotations += stats.rotations;
  if (seed % 20 === 0) console.log(`seed ${seed}: ${total.commands} commands so far`);
}

const seconds = Math.round(process.cpuUsage().user / 1e6);
console.log(
  `no difference in seeds ${first} to ${seed - 1}: ${total.commands} commands, ` +
    `${total.responses} responses, ${total.restarts} restarts, ${total.snapshots} snapshots, ` +
    `${total.rotations} rotations of the encryption key, ${seconds} s of processor time`,
);
