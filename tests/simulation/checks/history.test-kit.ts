/**
 * Checks the clients' responses for linearizability against the committed log. Revisions order all
 * operations, so a response must match the model at some revision between the highest one returned
 * before the request started and the current one.
 */
import { isDeepStrictEqual } from "node:util";
import {
  allPuts,
  type Command,
  type CommandResult,
  type KvRecord,
} from "../../../node/src/kv/index.ts";
import type { GetResult, ScanRequest, ScanResult } from "../../../node/src/replica/index.ts";
import type { CommittedLog } from "./committed-log.test-kit.ts";
import type { Coverage } from "./coverage.test-kit.ts";
import { keyText, type Model, sameRecord } from "./model.test-kit.ts";
import { assertProperty } from "./violation.test-kit.ts";

/** What clients had seen at the moment when a request started. */
export interface RequestStart {
  /** The highest revision in any response before the request started. */
  readonly floor: number;
}

type CommandWithValue = Extract<Command, { type: "put" | "batch" | "transaction" }>;

export class History {
  readonly #log: CommittedLog;
  readonly #coverage: Coverage;
  readonly #claimed = new Set<number>();
  readonly #rejected: CommandWithValue[] = [];
  readonly #nowUs: () => number;
  /** When each new highest revision was first returned, oldest first. */
  readonly #reported: { readonly atUs: number; readonly revision: number }[] = [];
  /** For each member, the highest applied index at which it has served a stale read. */
  readonly #served = new Map<number, number>();
  #floor = 0;

  constructor(log: CommittedLog, coverage: Coverage, nowUs: () => number) {
    this.#log = log;
    this.#coverage = coverage;
    this.#nowUs = nowUs;
  }

  /** The highest revision that any client has seen. */
  get floor(): number {
    return this.#floor;
  }

  ask(): RequestStart {
    return { floor: this.#floor };
  }

  /** Checks the result that a client received for a write. */
  wrote(asked: RequestStart, command: Command, result: CommandResult): void {
    const { revision } = result;
    const what = (): string => `${describe(result)} for ${describe(command)}`;
    assertProperty(revision >= asked.floor, "responses follow real time", () => {
      return `${what()} after revision ${asked.floor} was returned`;
    });
    assertProperty(revision <= this.#model.revision, "respond only with what is committed", what);
    if (isEffective(result)) {
      assertProperty(revision > asked.floor, "responses follow real time", () => {
        return `${what()} after revision ${asked.floor} was returned`;
      });
      assertProperty(
        this.#model.commandAt(revision) !== undefined,
        "acknowledged writes stay",
        what,
      );
      assertProperty(
        sameCommand(this.#model.commandAt(revision), command),
        "acknowledged writes stay",
        () => {
          const maker = describe(this.#model.commandAt(revision));
          return `${what()}, but that revision was made by ${maker}`;
        },
      );
      assertProperty(!this.#claimed.has(revision), "one revision per command", what);
      this.#claimed.add(revision);
    }
    const kind = command.type;
    this.#coverage.count(`completed ${kind}${result.type === "failed" ? " rejected" : ""}`);
    this.#raise(revision);
  }

  /** Records that a command was rejected before it was proposed, so it must never take effect. */
  rejected(command: Command): void {
    const { type } = command;
    if (type === "put" || type === "batch" || type === "transaction") this.#rejected.push(command);
  }

  /** Checks the result of a linearizable read of a key's current record. */
  read(asked: RequestStart, key: Uint8Array, record: KvRecord | undefined): void {
    const versions = this.#model.versions(keyText(key));
    const what = (): string =>
      `${keyText(key)} = ${record?.modRevision ?? "absent"} since ${asked.floor}, ` +
      `history ${versions.map((version) => version.revision).join(" ")}`;
    assertProperty(this.#hadRecord(versions, record, asked.floor), "linearizable reads", what);
    this.#coverage.count("completed read");
    if (record !== undefined) this.#raise(record.modRevision);
  }

  /** Checks that a member's stale reads never go back in time, even after a restart. */
  served(member: number, appliedIndex: number): void {
    const before = this.#served.get(member) ?? 0;
    assertProperty(appliedIndex >= before, "stale reads are of the past", () => {
      return `node ${member} serves entry ${appliedIndex} after it has served ${before}`;
    });
    this.#served.set(member, appliedIndex);
  }

  /**
   * Checks that a stale read returns a real version that is no older than the node claims.
   * @param ageUs the claimed age in true time, or null if the node doesn't know it
   */
  readStale(key: Uint8Array, record: KvRecord | undefined, ageUs: number | null): void {
    const versions = this.#model.versions(keyText(key));
    const what = (): string =>
      `${keyText(key)} = ${record?.modRevision ?? "absent"}, said to be ${ageUs} µs old; ` +
      `history ${versions.map((version) => version.revision).join(" ")}`;
    assertProperty(this.#hadRecord(versions, record, 0), "stale reads are of the past", what);
    const floor = ageUs === null ? 0 : this.#floorAt(this.#nowUs() - ageUs);
    assertProperty(this.#hadRecord(versions, record, floor), "linearizable reads", what);
    if (floor > 0) this.#coverage.count("completed stale read of known age");
    this.#coverage.count("completed stale read");
  }

  /** Checks the result of a linearizable read at a given revision. */
  readAt(
    asked: RequestStart,
    { key, revision }: { key: Uint8Array; revision: number },
    got: GetResult,
  ): void {
    const text = keyText(key);
    const what = (): string => `${text} at ${revision}: ${JSON.stringify(got)}`;
    switch (got.type) {
      case "found":
        assertProperty(
          sameRecord(got.record, this.#model.at(text, revision)),
          "reads of the past",
          what,
        );
        break;
      case "absent":
        assertProperty(this.#model.at(text, revision) === undefined, "reads of the past", what);
        break;
      case "failed":
        this.#failedAt(asked, revision, got);
        break;
    }
    this.#coverage.count(`completed read at a revision${got.type === "failed" ? " rejected" : ""}`);
  }

  /** Checks the result of a linearizable range scan. */
  scanned(asked: RequestStart, request: ScanRequest, result: ScanResult): void {
    const at = request.revision;
    if (result.type === "failed") {
      this.#failedAt(asked, at ?? 0, result);
      this.#coverage.count("completed scan rejected");
      return;
    }
    const what = (): string => `scan ${keyText(request.start)}.. at ${at}, got ${result.revision}`;
    if (at === null) assertProperty(result.revision >= asked.floor, "linearizable reads", what);
    else assertProperty(result.revision >= at, "reads of the past", what);
    assertProperty(result.revision <= this.#model.revision, "linearizable reads", what);
    const expected = this.#model.range(request, at ?? result.revision);
    const isSame = result.rows.every(({ key, record }, position) => {
      const [expectedKey, expectedRecord] = expected[position] ?? [];
      const same = sameRecord(record, expectedRecord, !request.keysOnly);
      return expectedKey === keyText(key) && same;
    });
    assertProperty(result.rows.length > 0 || expected.length === 0, "scans at one revision", what);
    assertProperty(isSame, "scans at one revision", () => {
      const rows = result.rows.map(({ key, record }) => `${keyText(key)}@${record.modRevision}`);
      const wanted = expected.map(([key, record]) => `${key}@${record.modRevision}`);
      return `${what()}: ${rows.join(" ")}, expected ${wanted.join(" ")}`;
    });
    assertProperty(
      result.more === result.rows.length < expected.length,
      "scans at one revision",
      () => {
        return `${what()}: ${result.rows.length} rows of ${expected.length}, more ${result.more}`;
      },
    );
    this.#coverage.count("completed scan");
    if (at === null) this.#raise(result.revision);
  }

  /** Checks, at the end of a run, that no write that a client saw rejected took effect. */
  finish(): void {
    const committed = new Set<string>();
    for (let revision = 1; revision <= this.#model.revision; revision += 1) {
      for (const value of valuesOf(this.#model.commandAt(revision))) committed.add(value);
    }
    for (const command of this.#rejected) {
      for (const value of valuesOf(command)) {
        assertProperty(!committed.has(value), "what was rejected has no effect", () =>
          describe(command),
        );
      }
    }
  }

  get #model(): Model {
    return this.#log.model;
  }

  #failedAt(
    asked: RequestStart,
    revision: number,
    failed: Extract<GetResult, { type: "failed" }> | Extract<ScanResult, { type: "failed" }>,
  ): void {
    const what = (): string =>
      `${failed.code} at ${revision}, compacted ${this.#model.compactRevision}`;
    if (failed.code === "REVISION_COMPACTED") {
      assertProperty(revision < this.#model.compactRevision, "reads of the past", what);
    } else {
      assertProperty(revision > asked.floor, "linearizable reads", what);
    }
  }

  /** Reports whether a key's history has the given record at revision `floor` or later. */
  #hadRecord(
    versions: ReturnType<Model["versions"]>,
    record: KvRecord | undefined,
    floor: number,
  ): boolean {
    const first = versions[0];
    if (record === undefined && (first === undefined || first.revision > floor)) return true;
    for (let position = versions.length - 1; position >= 0; position -= 1) {
      const version = versions[position];
      if (version !== undefined && sameRecord(version.record, record)) return true;
      // Fail the check here, because any older version of the key would be a stale read.
      if (version !== undefined && version.revision <= floor) return false;
    }
    return false;
  }

  /** The highest revision that any client had seen before `atUs`. */
  #floorAt(atUs: number): number {
    return this.#reported.findLast((reported) => reported.atUs < atUs)?.revision ?? 0;
  }

  #raise(revision: number): void {
    if (revision <= this.#floor) return;
    this.#floor = revision;
    this.#reported.push({ atUs: this.#nowUs(), revision });
  }
}

function isEffective(result: CommandResult): boolean {
  switch (result.type) {
    case "put":
      return true;
    case "deleted":
      return result.count > 0;
    case "batch":
      return result.puts + result.deletes > 0;
    case "transaction":
      return result.changes > 0;
    default:
      return false;
  }
}

function valuesOf(command: Command | undefined): string[] {
  if (command?.type === "idempotent") return valuesOf(command.command);
  if (command?.type === "put") return [keyText(command.value)];
  if (command?.type === "transaction") return allPuts(command).map(({ value }) => keyText(value));
  if (command?.type !== "batch") return [];
  return command.operations.flatMap((operation) =>
    operation.type === "put" ? [keyText(operation.value)] : [],
  );
}

function describe(what: Command | CommandResult | undefined): string {
  return JSON.stringify(what ?? null, (_, value: unknown) => {
    if (typeof value === "bigint") return `${value}n`;
    return value instanceof Uint8Array ? keyText(value) : value;
  });
}

/** Reports whether two commands are equal, ignoring the order of their fields. */
function sameCommand(a: Command | undefined, b: Command): boolean {
  const [one, other] = [describe(a), describe(b)];
  return one === other || isDeepStrictEqual(JSON.parse(one), JSON.parse(other));
}
