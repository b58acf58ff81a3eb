/**
 * Reads the log at startup. It finds the segments, checks every frame, and checks that each segment
 * continues the previous one. It changes nothing.
 *
 * A crash may leave unfinished segments (`.tmp`), segments before the latest reset, and a torn
 * write at the end. Any other inconsistency is corruption.
 */
import { corrupt, StorageError } from "../../mvcc/index.ts";
import type { ClusterId, HardState } from "../../raft/index.ts";
import type { Files, OpenFile } from "../files.ts";
import type { FrameHeader } from "./frame.ts";
import { LogView } from "./log-index.ts";
import { Segment } from "./segment.ts";
import {
  decodeSegmentHeader,
  parseSegmentName,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
} from "./segment-header.ts";
import { scanSegment } from "./segment-scan.ts";
import type { SegmentOptions } from "./tail.ts";

export interface LogOptions extends SegmentOptions {
  /** Maximum bytes of not yet applied log entries that recovery keeps in memory. */
  readonly tailBytesMax: number;
  /** Returns random numbers in [0, 1), for the segments' checksum salts. */
  readonly random: () => number;
  /** Called for each repair after a crash, with a message for the log. */
  readonly onNotice: (text: string) => void;
}

export interface LogContents {
  /** The log's open segments, in order. */
  readonly segments: Segment[];
  readonly view: LogView;
  readonly hardState: HardState;
  /** Size of an incomplete write at the end of the last segment. */
  readonly tornBytes: number;
}

/**
 * Reads and verifies the log's segments.
 * @throws StorageError CORRUPT with file and offset
 */
export function scanSegments(
  files: Files,
  found: readonly FoundSegment[],
  options: SegmentOptions,
): LogContents {
  const [first] = found;
  if (first === undefined) throw new Error("a log has at least one segment");
  const scan = new LogScan(files, options, first.header.hardState);
  for (const segment of found) scan.read(segment, segment === found.at(-1));
  const { segments, view, hardState, tornBytes } = scan;
  return { segments, view, hardState, tornBytes };
}

class LogScan implements LogContents {
  readonly segments: Segment[] = [];
  readonly view: LogView = new LogView();
  hardState: HardState;
  tornBytes = 0;
  /** A read buffer that is reused, or many segments would pile up until garbage collection. */
  #buffer: Uint8Array = new Uint8Array(0);
  readonly #files: Files;
  readonly #options: SegmentOptions;

  constructor(files: Files, options: SegmentOptions, hardState: HardState) {
    this.#files = files;
    this.#options = options;
    this.hardState = hardState;
  }

  read({ path, header }: FoundSegment, isLast: boolean): void {
    const file = this.#files.open(path);
    const bytes = this.#readWhole(file);
    this.#enter(path, header);
    const scan = scanSegment({ path, bytes, salt: header.salt }, (frame, payload) => {
      this.#enterFrame(`${path} at byte ${frame.position}`, header, { frame, payload });
    });
    const segment = new Segment(file, header, { ...scan, options: this.#options });
    this.segments.push(segment);
    if (scan.tornBytes === 0) return;
    if (!isLast) throw corrupt(`${path} at byte ${scan.end}`, "a damaged frame at the end");
    this.tornBytes = scan.tornBytes;
  }

  /** Reads a whole file into the shared buffer. The result is valid until the next call. */
  #readWhole(file: OpenFile): Uint8Array {
    const size = file.size();
    // Don't zero the buffer, which would take half of the scan's time.
    if (size > this.#buffer.length)
      this.#buffer = new Uint8Array(Buffer.allocUnsafeSlow(size).buffer);
    return this.#buffer.subarray(0, file.read(this.#buffer.subarray(0, size), 0));
  }

  /** Checks that a log segment starts where the previous one ends. */
  #enter(path: string, header: SegmentHeader): void {
    const previous = this.segments.at(-1);
    if (previous !== undefined && header.previousEnd !== previous.end) {
      const ends = `ends at byte ${previous.end}, but ${path} expects it to end at`;
      throw corrupt(previous.path, `${ends} byte ${header.previousEnd}`);
    }
    const { firstIndex, previousTerm } = header;
    if (previous === undefined || firstIndex <= this.view.baseIndex) {
      this.view.restart(firstIndex - 1, previousTerm);
      return;
    }
    this.view.cutFrom(firstIndex);
    if (this.view.termAt(firstIndex - 1) !== previousTerm) {
      throw corrupt(
        path,
        `entry ${firstIndex - 1} doesn't have the term that this segment expects`,
      );
    }
  }

  #enterFrame(
    where: string,
    segment: SegmentHeader,
    { frame, payload }: { readonly frame: FrameHeader; readonly payload: Uint8Array },
  ): void {
    if (frame.hardState.currentTerm < this.hardState.currentTerm) {
      const terms = `${this.hardState.currentTerm} to ${frame.hardState.currentTerm}`;
      throw corrupt(where, `the current term decreases from ${terms}`);
    }
    this.hardState = frame.hardState;
    const { firstIndex, entryCount: count, position } = frame;
    if (count === 0) return;
    if (firstIndex < segment.firstIndex || firstIndex > this.view.lastIndex + 1) {
      throw corrupt(where, `entry ${firstIndex} follows entry ${this.view.lastIndex}`);
    }
    const block = { firstIndex, count, bytes: payload };
    this.view.note({ segment: segment.sequence, position, block });
  }
}

export interface FoundSegment {
  readonly path: string;
  readonly header: SegmentHeader;
}

export interface FoundSegments {
  /** The log's segments, in order and without gaps. There's at least one. */
  readonly live: readonly FoundSegment[];
  /** Files that a crash left behind, and that hold no part of the log. */
  readonly leftovers: readonly string[];
}

/**
 * Lists the log's segments.
 * @throws StorageError CORRUPT, WRONG_IDENTITY, FOREIGN_DIRECTORY
 */
export function findSegments(files: Files, directory: string, clusterId: ClusterId): FoundSegments {
  const leftovers: string[] = [];
  const named: { path: string; sequence: number; firstIndex: number }[] = [];
  for (const name of files.list(directory)) {
    const path = `${directory}/${name}`;
    const parsed = parseSegmentName(name);
    if (parsed !== null) named.push({ path, ...parsed });
    else if (name.endsWith(".log.tmp")) leftovers.push(path);
    else throw new StorageError("FOREIGN_DIRECTORY", `${path} is not a segment of a KVCluster log`);
  }
  named.sort((a, b) => a.sequence - b.sequence);
  const found = named.map(({ path, sequence, firstIndex }) => {
    const header = readHeader(files, path);
    if (header.sequence !== sequence || header.firstIndex !== firstIndex) {
      throw corrupt(path, `holds segment ${header.sequence} from entry ${header.firstIndex}`);
    }
    return { path, header };
  });
  const start = Math.max(
    0,
    found.findLastIndex(({ header }) => header.isReset),
  );
  leftovers.push(...found.slice(0, start).map(({ path }) => path));
  const live = found.slice(start);
  checkSequence(directory, live, clusterId);
  return { live, leftovers };
}

function readHeader(files: Files, path: string): SegmentHeader {
  const file = files.open(path);
  try {
    const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
    return decodeSegmentHeader(bytes.subarray(0, file.read(bytes, 0)), path);
  } finally {
    file.close();
  }
}

function checkSequence(
  directory: string,
  live: readonly FoundSegment[],
  clusterId: ClusterId,
): void {
  if (live.length === 0) throw corrupt(directory, "the log has no segment");
  let previous: FoundSegment | undefined;
  for (const segment of live) {
    const { header, path } = segment;
    if (header.clusterId !== clusterId) {
      const text = `${path} belongs to cluster ${header.clusterId}, this node to ${clusterId}`;
      throw new StorageError("WRONG_IDENTITY", text);
    }
    if (previous !== undefined && header.sequence !== previous.header.sequence + 1) {
      const missing = previous.header.sequence + 1;
      throw corrupt(
        directory,
        `segment ${missing} is missing between ${previous.path} and ${path}`,
      );
    }
    previous = segment;
  }
}
