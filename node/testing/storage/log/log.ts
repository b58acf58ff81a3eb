/** Logs on simulated files for the tests of this directory. */

import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import {
  type ClusterId,
  type Entry,
  type HardState,
  toClusterId,
  toLogIndex,
  toTerm,
} from "../../../src/raft/index.ts";
import { unpackEntries } from "../../../src/storage/log/entry-block.ts";
import { type LogOptions, SegmentedLog } from "../../../src/storage/log/log.ts";
import { SimulatedFiles } from "../simulated-files.ts";

export const CLUSTER: ClusterId = toClusterId("0123456789abcdef0123456789abcdef");
export const DIRECTORY = "/log";
export const NO_VOTE: HardState = { currentTerm: toTerm(0), votedFor: null };

export function entry(index: number, term: number, bytes = 20): Entry {
  return {
    index: toLogIndex(index),
    term: toTerm(term),
    type: index % 10 === 0 ? "configuration" : "command",
    data: new Uint8Array(bytes).fill((index * 31 + term) % 255 || 1),
  };
}

/** Returns the entries [from, to]. An optional fourth argument sets their data size. */
export function entries(from: number, to: number, ...[term, bytes]: [number, number?]): Entry[] {
  return Array.from({ length: to - from + 1 }, (_, n) => entry(from + n, term, bytes ?? 20));
}

export interface TestLog {
  readonly files: SimulatedFiles;
  readonly notices: string[];
  readonly options: LogOptions;
  log: SegmentedLog;
}

export function newLog(
  seed: number,
  sizes: { readonly segmentBytes?: number; readonly zeroFillBytes?: number } = {},
): TestLog {
  const random = seededRandom(seed);
  const files = new SimulatedFiles(random);
  files.makeDirectory(DIRECTORY);
  files.syncDirectory("/");
  const notices: string[] = [];
  const options = {
    segmentBytes: sizes.segmentBytes ?? 64 * 1024,
    zeroFillBytes: sizes.zeroFillBytes ?? 4096,
    tailBytesMax: 1024,
    random,
    onNotice: (text: string) => notices.push(text),
  };
  const log = SegmentedLog.create(files, DIRECTORY, {
    ...options,
    clusterId: CLUSTER,
    hardState: NO_VOTE,
  });
  return { files, notices, options, log };
}

export function openLog(files: SimulatedFiles, options: LogOptions): SegmentedLog {
  return SegmentedLog.open(files, DIRECTORY, { ...options, clusterId: CLUSTER });
}

/** Reopens a log's files, as after a clean shutdown. */
export function reopen(test: TestLog): SegmentedLog {
  test.log.close();
  test.log = openLog(test.files, test.options);
  return test.log;
}

export function put(log: SegmentedLog, list: readonly Entry[], term = 0): void {
  log.append(term === 0 ? null : { currentTerm: toTerm(term), votedFor: null }, list);
}

export function readAll(log: SegmentedLog): Entry[] {
  return log
    .read(log.baseIndex + 1, log.lastIndex, Number.POSITIVE_INFINITY)
    .flatMap((block) => unpackEntries(block));
}

export function lastSegment(files: SimulatedFiles): string {
  return `${DIRECTORY}/${files.list(DIRECTORY).at(-1) ?? ""}`;
}
