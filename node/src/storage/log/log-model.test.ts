// Checks the log against a model, with a crash at every operation that changes the disk. Every
// acknowledged append must survive, and any other must be either complete or absent.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isLong } from "../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import {
  entries,
  NO_VOTE,
  newLog,
  openLog,
  readAll,
  type TestLog,
} from "../../../testing/storage/log/log.ts";
import { SimulatedCrash } from "../../../testing/storage/simulated-files.ts";
import { type Entry, type HardState, toNodeId, toTerm } from "../../raft/index.ts";
import type { SegmentedLog } from "./log.ts";

/** The expected contents of a correct log. */
interface Model {
  readonly hardState: HardState;
  readonly baseTerm: number;
  readonly base: number;
  /** The index up to which the log may have dropped entries. A crash may bring them back. */
  readonly trimmed: number;
  readonly list: readonly Entry[];
}

interface Step {
  readonly act: (log: SegmentedLog) => void;
  /** The log contents allowed after a crash in this operation. The first means it succeeded. */
  readonly after: readonly Model[];
}

function lastOf(model: Model): number {
  return model.base + model.list.length;
}

function upTo(model: Model, index: number): Model {
  return {
    ...model,
    list: model.list.slice(0, Math.max(0, index - model.base)),
  };
}

function appendStep(model: Model, random: () => number): Step {
  const isConflict = random() < 0.25 && model.list.length > 1;
  const from = isConflict ? lastOf(model) - Math.floor(random() * 3) : lastOf(model) + 1;
  const first = Math.max(from, model.base + 1, model.trimmed + 1);
  const term = model.hardState.currentTerm + (isConflict || random() < 0.2 ? 1 : 0);
  const hardState = {
    currentTerm: toTerm(term),
    votedFor: random() < 0.5 ? null : toNodeId(1 + Math.floor(random() * 3)),
  };
  const count = random() < 0.1 ? 0 : 1 + Math.floor(random() * 4);
  const list = entries(first, first + count - 1, term, Math.floor(random() * 900));
  const cut = count === 0 ? model : upTo(model, first - 1);
  return {
    act: (log) => log.append(hardState, list),
    after: [{ ...cut, hardState, list: [...cut.list, ...list] }, model, cut],
  };
}

function trimStep(model: Model, random: () => number): Step {
  const index = model.base + Math.floor(random() * (model.list.length + 1));
  return {
    act: (log) => log.trim(index),
    after: [{ ...model, trimmed: Math.max(model.trimmed, index) }],
  };
}

function resetStep(model: Model, random: () => number): Step {
  const applied = Math.max(model.base, model.trimmed);
  const base = applied + 1 + Math.floor(random() * (lastOf(model) - applied + 10));
  const baseTerm = model.hardState.currentTerm;
  return {
    act: (log) => log.reset(base, baseTerm),
    after: [{ ...model, base, baseTerm, list: [] }, model],
  };
}

function nextStep(model: Model, random: () => number): Step {
  const choice = random();
  if (choice < 0.85) return appendStep(model, random);
  return choice < 0.95 ? trimStep(model, random) : resetStep(model, random);
}

/** Describes how the log differs from the model, or returns "". Trimmed entries may remain. */
function difference(log: SegmentedLog, model: Model): string {
  const bounds = `${log.baseIndex}..${log.lastIndex}`;
  const allowed = `${model.base}-${Math.max(model.base, model.trimmed)}..${lastOf(model)}`;
  const isBounded =
    log.baseIndex >= model.base && log.baseIndex <= Math.max(model.base, model.trimmed);
  if (log.lastIndex !== lastOf(model) || !isBounded) return `holds ${bounds} not ${allowed}`;
  const before = model.list[log.baseIndex - model.base - 1]?.term ?? model.baseTerm;
  const expected = textOf(model.hardState, before, model.list.slice(log.baseIndex - model.base));
  const found = textOf(log.hardState, log.baseTerm, readAll(log));
  return found === expected ? "" : `${found} is not ${expected}`;
}

function textOf(hardState: HardState, baseTerm: number, list: readonly Entry[]): string {
  const rows = list.map(({ index, term, type, data }) => {
    return `${index}:${term}:${type}:${data.length}:${data[0]}:${data.at(-1)}`;
  });
  return [`${hardState.currentTerm}/${hardState.votedFor}`, `base ${baseTerm}`, ...rows].join(" ");
}

interface Run {
  readonly test: TestLog;
  readonly random: () => number;
  model: Model;
  crashes: number;
}

/** Runs one step and checks the log. After a crash, it must match an allowed outcome. */
function takeStep(run: Run): void {
  const { test, random } = run;
  const step = nextStep(run.model, random);
  if (random() < 0.4) test.files.crashAfter(1 + Math.floor(random() * 6));
  try {
    step.act(test.log);
    run.model = step.after[0] ?? run.model;
    assert.equal(difference(test.log, run.model), "");
    if (random() < 0.8) return;
    test.files.crash();
    test.log = openLog(test.files, test.options);
    assert.equal(difference(test.log, run.model), "");
  } catch (error) {
    if (!(error instanceof SimulatedCrash)) throw error;
    recover(run, step);
  }
}

/** Reopens the log after a crash. The power may fail repeatedly while it opens. */
function recover(run: Run, step: Step): void {
  const { test, random } = run;
  for (;;) {
    run.crashes += 1;
    test.files.crash();
    if (random() < 0.3) test.files.crashAfter(1 + Math.floor(random() * 3));
    try {
      test.log = openLog(test.files, test.options);
      break;
    } catch (error) {
      if (!(error instanceof SimulatedCrash)) throw error;
    }
  }
  const found = step.after.find((model) => difference(test.log, model) === "");
  assert.ok(found !== undefined, "a crash leaves the log before or after the step");
  run.model = found;
}

describe("the on-disk Raft log compared with an in-memory reference model", () => {
  it("the log matches its model after thousands of crashes at random operations", () => {
    let crashes = 0;
    for (let seed = 1; seed <= (isLong ? 150 : 30); seed += 1) {
      const random = seededRandom(seed);
      const zeroFillBytes = seed % 3 === 0 ? 64 : 2048;
      const test = newLog(seed * 7919, { segmentBytes: 4096, zeroFillBytes });
      const model = { hardState: NO_VOTE, base: 0, baseTerm: 0, trimmed: 0, list: [] };
      const run: Run = { test, random, model, crashes: 0 };
      try {
        for (let n = 0; n < 80; n += 1) takeStep(run);
      } catch (cause) {
        throw new Error(`seed ${seed}`, { cause });
      }
      crashes += run.crashes;
    }
    assert.ok(crashes > (isLong ? 1000 : 200), `only ${crashes} crashes`);
  });
});
