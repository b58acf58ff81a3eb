/**
 * Checks whether a history is linearizable, taking the store's revisions as the order of the
 * writes. The check is exact for that order and takes O(n log n). Each write is placed at its
 * revision. Each read is placed at the earliest revision at which its response was correct and that
 * real-time order allows. A later position can't help, because it only delays other operations. The
 * code is pure: it uses no clock and no I/O.
 */
import { type Authors, attributeAcknowledged } from "./authors.test-kit.ts";
import {
  describeOperation,
  type History,
  isWrite,
  type Operation,
  type Request,
  type Response,
  type Violation,
} from "./operation.test-kit.ts";
import { isMet, isSameRecord, lastAtOrBefore, Timeline } from "./timeline.test-kit.ts";
import { attributeUnknown } from "./unknown-authors.test-kit.ts";

export interface Verdict {
  readonly violations: readonly Violation[];
  /** Writes of unknown outcome that turned out to have taken effect. */
  readonly resolved: ReadonlySet<Operation>;
}

export function check(history: History): Verdict {
  const faults: Violation[] = [];
  const timeline = new Timeline(history, faults);
  // If the revision history has a gap, the other rules can't be checked.
  if (faults.some(({ rule }) => rule === "revisions are without gaps")) {
    return { violations: faults, resolved: new Set() };
  }
  const { operations } = history;
  const acknowledged = attributeAcknowledged(timeline, operations, faults);
  const floors = linearizeAll({ timeline, operations, acknowledged }, faults);
  const known = new Set(acknowledged.values());
  const revisions = history.revisions.flatMap(({ revision, isElsewhere }) =>
    known.has(revision) || isElsewhere === true ? [] : [revision],
  );
  const floorOf = (operation: Operation): number => floors.get(operation) ?? timeline.baseRevision;
  const resolved = attributeUnknown({ timeline, operations, revisions, floorOf }, faults);
  return { violations: faults, resolved };
}

interface Linearization {
  readonly timeline: Timeline;
  readonly operations: readonly Operation[];
  readonly acknowledged: Authors;
}

/**
 * Assigns each acknowledged operation a revision, in call order, and checks real-time order.
 * @returns for each operation of unknown outcome, the newest revision seen before its call
 */
function linearizeAll(placing: Linearization, faults: Violation[]): ReadonlyMap<Operation, number> {
  const { timeline, operations, acknowledged } = placing;
  const byCall = operations.toSorted((a, b) => a.calledAt - b.calledAt);
  const responded = operations.filter(({ outcome }) => outcome.type === "ok");
  const byReturn = responded.toSorted((a, b) => a.returnedAt - b.returnedAt);
  const positions = new Map<Operation, number>();
  const floors = new Map<Operation, number>();
  let floor = timeline.baseRevision;
  let returned = 0;
  for (const operation of byCall) {
    for (; returned < byReturn.length; returned += 1) {
      const earlier = byReturn[returned];
      if (earlier === undefined || earlier.returnedAt >= operation.calledAt) break;
      floor = Math.max(floor, positions.get(earlier) ?? floor);
    }
    if (operation.outcome.type === "unknown") floors.set(operation, floor);
    if (operation.outcome.type !== "ok") continue;
    const revision = acknowledged.get(operation);
    const position =
      revision === undefined
        ? linearizeRead(timeline, {
            request: operation.request,
            response: operation.outcome.response,
            floor,
          })
        : linearizeWrite(revision, floor);
    positions.set(operation, position.revision);
    if (position.fault === null) continue;
    const message = `${position.fault.message}: ${describeOperation(operation)}`;
    faults.push({ rule: position.fault.rule, message });
  }
  return floors;
}

interface Position {
  readonly revision: number;
  readonly fault: Violation | null;
}

function linearizeWrite(revision: number, floor: number): Position {
  if (revision > floor) return { revision, fault: null };
  const message = `revision ${floor} was seen before it was called, and it has ${revision}`;
  return { revision: floor, fault: { rule: "revisions follow real time", message } };
}

interface Reading {
  readonly request: Request;
  readonly response: Response;
  readonly floor: number;
}

/** Finds the revision at which a read, or a write that changed nothing, saw the store. */
function linearizeRead(timeline: Timeline, reading: Reading): Position {
  const { response, floor } = reading;
  const reported = "revision" in response ? response.revision : null;
  const at = isWrite(reading.request) ? null : reading.request.at;
  const stay = (rule: Violation["rule"], message: string): Position => ({
    revision: floor,
    fault: { rule, message },
  });
  if (at !== null) {
    const fault = findPastFault(timeline, reading, at);
    return fault === null ? { revision: Math.max(at, floor), fault: null } : stay(...fault);
  }
  if (reported !== null) {
    if (reported < floor)
      return stay("reads are not stale", `${floor} was seen before it was called`);
    if (!isRightAt(timeline, reading, reported)) {
      return stay("reads show one revision", `that is not the state of revision ${reported}`);
    }
    return { revision: reported, fault: null };
  }
  const found = firstRightFrom(timeline, reading);
  if (found !== null) return { revision: found, fault: null };
  const ever = firstRightFrom(timeline, { ...reading, floor: timeline.baseRevision });
  return ever === null
    ? stay("reads show one revision", "that was never so")
    : stay("reads are not stale", `no more so at ${floor}, which was seen before it was called`);
}

function findPastFault(
  timeline: Timeline,
  reading: Reading,
  at: number,
): readonly [Violation["rule"], string] | null {
  const { response } = reading;
  if (at > timeline.lastRevision) {
    return ["reads show one revision", `revision ${at} was never written`];
  }
  if (response.type === "page" && response.revision !== at) {
    return ["reads show one revision", `it was asked for revision ${at}`];
  }
  if (isRightAt(timeline, reading, at)) return null;
  return ["reads show one revision", `that is not the state of revision ${at}`];
}

/** Reports whether a correct store would have given this response at this revision. */
function isRightAt(timeline: Timeline, reading: Reading, revision: number): boolean {
  const { request, response } = reading;
  if (revision < timeline.baseRevision || revision > timeline.lastRevision) return false;
  switch (response.type) {
    case "written":
      return false;
    case "nothing":
      return isWrite(request) && timeline.effectOf(request, revision)?.size === 0;
    case "conditionFailed": {
      if (request.type !== "put" && request.type !== "delete") return false;
      const record = timeline.recordAt(request.key, revision);
      const isSeen = (record?.modRevision ?? 0) === response.modRevision;
      return isSeen && !isMet(request.condition, record);
    }
    case "record":
      return (
        request.type === "get" &&
        isSameRecord(response.record, timeline.recordAt(request.key, revision))
      );
    case "page": {
      if (request.type !== "list") return false;
      const wanted = timeline.recordsAt(request.prefix, revision);
      const isSame = (record: (typeof wanted)[number], i: number): boolean =>
        record.key === response.records[i]?.key &&
        isSameRecord(record, response.records[i] ?? null);
      return wanted.length === response.records.length && wanted.every(isSame);
    }
  }
}

/** Returns the first revision, not before `floor`, at which a read's response was correct. */
function firstRightFrom(timeline: Timeline, reading: Reading): number | null {
  const { request, floor } = reading;
  if (!("key" in request)) {
    // Range reads normally report their revision. If one doesn't, try every revision.
    for (let revision = floor; revision <= timeline.lastRevision; revision += 1) {
      if (isRightAt(timeline, reading, revision)) return revision;
    }
    return null;
  }
  const versions = timeline.versionsOf(request.key);
  if (isRightAt(timeline, reading, floor)) return floor;
  for (let i = lastAtOrBefore(versions, floor) + 1; i < versions.length; i += 1) {
    const revision = versions[i]?.revision ?? 0;
    if (isRightAt(timeline, reading, revision)) return revision;
  }
  return null;
}
