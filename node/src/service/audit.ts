/**
 * The port of the audit log, and wrappers for the replica and admin ports that write to it. The
 * gate returns only wrapped ports to writers, so every change is recorded with its outcome.
 */
import { isUtf8 } from "node:buffer";
import type { AuditInUse } from "@kvcluster/protocol";
import { allOperations, type Command, type CommandResult, type Transaction } from "../kv/index.ts";
import type { ReplicaPort } from "../replica/index.ts";
import type { AdminPort, ReplicaAdmin } from "./admin/port.ts";
import { ApiError, codeOf } from "./api-error.ts";
import type { Identity, KeyRange, Permission } from "./authorization.ts";

/** The connection that a request came from: a socket. */
export interface Peer {
  readonly remoteAddress?: string | undefined;
}

/** The client that an audit entry is about. */
export interface Actor {
  /** null: the client isn't authenticated. */
  readonly identity: Identity | null;
  /** Empty when it isn't known. */
  readonly address: string;
}

interface Requester {
  readonly identity: Identity | null;
  readonly peer?: Peer | undefined;
}

/** How a socket for both families shows IPv4. */
const MAPPED_START = "::ffff:";

/** Call this before awaiting anything: a closed connection no longer has an address. */
export function actorOf({ identity, peer }: Requester): Actor {
  const address = peer?.remoteAddress ?? "";
  const isMapped = address.startsWith(MAPPED_START);
  return { identity, address: isMapped ? address.slice(MAPPED_START.length) : address };
}

/** One audited action. */
export interface AuditEntry {
  readonly action: string;
  /** Which keys, members or leases. Never a value or a token. */
  readonly about: object;
  /** OK, or the code of the error. */
  readonly outcome: string;
}

/** The audit log. auth/audit/ implements it. Calls queue the entry and don't wait for the disk. */
export interface Audit {
  /** Prefixes whose reads are recorded, too. */
  readonly readRanges: readonly KeyRange[];
  /**
   * Call this before an audited action.
   * @throws ApiError OVERLOADED if the log is blocked, so that the action couldn't be recorded
   */
  admit(): void;
  /** Records an action with its outcome. */
  record(actor: Actor, entry: AuditEntry): void;
  /** Records a rejected request. It's rate-limited per client. */
  reject(actor: Actor, entry: AuditEntry): void;
  stats(): AuditStats;
}

/** Counters since the process started. */
export type AuditStats = AuditInUse;

type Name = string | { readonly base64: string };

/** Keys that are no text are shown in base64. */
function nameOf(key: Uint8Array): Name {
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.length);
  return isUtf8(bytes) ? bytes.toString("utf8") : { base64: bytes.toString("base64") };
}

/**
 * Maximum size of the keys that one entry lists. A transaction can have thousands of 4 KiB each.
 */
export const NAMED_BYTES_MAX = 65_536;
/** What a key takes in an entry beside its bytes. */
const NAME_BYTES = 16;

interface Named<T> {
  readonly shown: readonly T[];
  /** How many there are beyond them; nothing when they are all. */
  readonly rest: { readonly more?: number };
}

/** The first ones of a list, as far as an entry names them. */
function nameFirst<T>(all: readonly T[], bytesOf: (one: T) => number): Named<T> {
  let bytes = 0;
  const end = all.findIndex((one) => {
    bytes += NAME_BYTES + bytesOf(one);
    return bytes > NAMED_BYTES_MAX;
  });
  if (end < 0) return { shown: all, rest: {} };
  const shown = all.slice(0, Math.max(1, end));
  return { shown, rest: { more: all.length - shown.length } };
}

function namesOf(operations: readonly { readonly key: Uint8Array }[]): readonly Name[] {
  return operations.map(({ key }) => nameOf(key));
}

function rangeNames({ start, end }: KeyRange): object {
  return end === null ? { keys: [nameOf(start)] } : { start: nameOf(start), end: nameOf(end) };
}

/** Describes the key ranges of a request for an audit entry. */
export function describePermissions(permissions: readonly Permission[]): object {
  const ranges = permissions.flatMap((permission) => permission.ranges);
  const [first] = ranges;
  if (first === undefined) return {};
  if (ranges.length === 1) return rangeNames(first);
  const { shown, rest } = nameFirst(ranges, ({ start, end }) => start.length + (end?.length ?? 0));
  return { ranges: shown.map(rangeNames), ...rest };
}

function isWithin(key: Uint8Array, { start, end }: KeyRange): boolean {
  return (
    Buffer.compare(key, start) >= 0 &&
    (end === null || end.length === 0 || Buffer.compare(key, end) < 0)
  );
}

/** Whether two ranges have a key in common. The second one is that of a prefix. */
function touches(range: KeyRange, prefix: KeyRange): boolean {
  return isWithin(range.start, prefix) || (range.end !== null && isWithin(prefix.start, range));
}

/** Whether these reads are recorded. */
export function readsRecorded({ readRanges }: Audit, permissions: readonly Permission[]): boolean {
  return (
    readRanges.length > 0 &&
    permissions.some(({ ranges }) =>
      ranges.some((one) => readRanges.some((two) => touches(one, two))),
    )
  );
}

/** null: a command that no client asks for, or that only remembers a rejection. */
function describeCommand(
  command: Command,
  result: CommandResult | null,
): Omit<AuditEntry, "outcome"> | null {
  const { type: action } = command;
  switch (command.type) {
    case "put": {
      const { key, lease } = command;
      const keys = [nameOf(key)];
      return { action, about: typeof lease === "bigint" ? { keys, lease: `${lease}` } : { keys } };
    }
    case "delete":
      return { action, about: { keys: [nameOf(command.key)] } };
    case "deleteRange":
      return { action, about: rangeNames(command) };
    case "batch": {
      const { shown, rest } = nameFirst(command.operations, ({ key }) => key.length);
      const puts = namesOf(shown.filter(({ type }) => type === "put"));
      const deletes = namesOf(shown.filter(({ type }) => type === "delete"));
      return { action, about: { puts, deletes, ...rest } };
    }
    case "transaction":
      return { action, about: describeWrites(command, result) };
    case "grantLease":
    case "revokeLease":
      return { action, about: { lease: `${command.lease}` } };
    case "import": {
      const { step } = command;
      const changes = "changes" in step ? step.changes : [];
      const { shown, rest } = nameFirst(changes, ({ key }) => key.length);
      return { action, about: { step: step.type, keys: namesOf(shown), ...rest } };
    }
    case "compact":
      return { action, about: { before: command.revision } };
    case "idempotent":
      return describeCommand(command.command, result);
    default:
      return null;
  }
}

/** The writes of the branch that ran, or of both if that isn't known. Nested ones count in full. */
function describeWrites({ success, failure }: Transaction, result: CommandResult | null): object {
  const succeeded = result?.type === "transaction" ? result.succeeded : null;
  const branches = {
    success: succeeded === false ? [] : success,
    failure: succeeded ? [] : failure,
  };
  const writes = allOperations({ comparisons: [], ...branches }).flatMap((one) => {
    if (one.type === "put") return { type: "put", start: one.key, end: null };
    return one.type === "delete" ? { type: "delete", ...one.range } : [];
  });
  const { shown, rest } = nameFirst(writes, ({ start, end }) => start.length + (end?.length ?? 0));
  const keys = (type: string): readonly Name[] =>
    shown.flatMap((one) => (one.type === type && one.end === null ? [nameOf(one.start)] : []));
  const ranges = shown.filter(({ end }) => end !== null).map(rangeNames);
  return {
    puts: keys("put"),
    deletes: keys("delete"),
    ...(ranges.length > 0 && { ranges }),
    ...rest,
  };
}

function describeResult(result: CommandResult): { outcome: string; about: object } {
  const { type, revision } = result;
  if (type === "failed") return { outcome: result.code, about: {} };
  // The same request was executed before, and has its entry.
  if (type === "repeated") return { outcome: "REPEATED", about: {} };
  return {
    outcome: "OK",
    about: type === "deleted" ? { revision, deleted: result.count } : { revision },
  };
}

type Args<M extends keyof ReplicaPort> = Parameters<ReplicaPort[M]>;
type Result<M extends keyof ReplicaPort> = ReturnType<ReplicaPort[M]>;

/** A replica port that records its caller's proposals. */
export class AuditedReplica implements ReplicaPort {
  readonly #replica: ReplicaPort;
  readonly #audit: Audit;
  readonly #actor: Actor;

  constructor(replica: ReplicaPort, audit: Audit, actor: Actor) {
    this.#replica = replica;
    this.#audit = audit;
    this.#actor = actor;
  }

  async propose(command: Command, deadlineMs: number): Promise<CommandResult> {
    const entry = describeCommand(command, null);
    if (entry === null) return await this.#replica.propose(command, deadlineMs);
    const { action } = entry;
    return await recorded(this.#audit, this.#actor, {
      entry,
      act: () => this.#replica.propose(command, deadlineMs),
      describe: (result) => {
        const { outcome, about } = describeResult(result);
        // The transaction is tried again, and its client never hears of it.
        if (outcome === "CONFLICT") return null;
        if (result.type === "transaction" && result.changes === 0) return null;
        return { action, outcome, about: { ...describeCommand(command, result)?.about, ...about } };
      },
    });
  }

  readBarrier(...args: Args<"readBarrier">): Result<"readBarrier"> {
    return this.#replica.readBarrier(...args);
  }
  catchUp(...args: Args<"catchUp">): Result<"catchUp"> {
    return this.#replica.catchUp(...args);
  }
  get(...args: Args<"get">): Result<"get"> {
    return this.#replica.get(...args);
  }
  getMany(...args: Args<"getMany">): Result<"getMany"> {
    return this.#replica.getMany(...args);
  }
  getAt(...args: Args<"getAt">): Result<"getAt"> {
    return this.#replica.getAt(...args);
  }
  scan(...args: Args<"scan">): Result<"scan"> {
    return this.#replica.scan(...args);
  }
  events(...args: Args<"events">): Result<"events"> {
    return this.#replica.events(...args);
  }
  summary(): Result<"summary"> {
    return this.#replica.summary();
  }
  getLeases(...args: Args<"getLeases">): Result<"getLeases"> {
    return this.#replica.getLeases(...args);
  }
  listLeases(...args: Args<"listLeases">): Result<"listLeases"> {
    return this.#replica.listLeases(...args);
  }
  leasedKeys(...args: Args<"leasedKeys">): Result<"leasedKeys"> {
    return this.#replica.leasedKeys(...args);
  }
  timeToLive(...args: Args<"timeToLive">): Result<"timeToLive"> {
    return this.#replica.timeToLive(...args);
  }
  idempotencyRecord(...args: Args<"idempotencyRecord">): Result<"idempotencyRecord"> {
    return this.#replica.idempotencyRecord(...args);
  }
}

/** A node that records what an administrator does with it. */
export function auditedNode(node: AdminPort, audit: Audit, actor: Actor): AdminPort {
  const record = <T>(action: string, about: object, act: () => Promise<T>): Promise<T> =>
    recorded(audit, actor, { entry: { action, about }, act });
  const auditedAdmin = (replica: ReplicaAdmin): ReplicaAdmin => ({
    status: () => replica.status(),
    storageStats: () => replica.storageStats(),
    stalenessMs: () => replica.stalenessMs(),
    readBarrier: (deadlineMs) => replica.readBarrier(deadlineMs),
    admin: (request, deadlineMs) => {
      const { type: action, ...about } = request;
      return record(action, about, () => replica.admin(request, deadlineMs));
    },
  });
  return {
    name: node.name,
    phase: () => node.phase(),
    identity: () => node.identity(),
    incarnation: () => node.incarnation(),
    dataError: () => node.dataError(),
    alarms: () => node.alarms(),
    replica: () => {
      const replica = node.replica();
      return replica && auditedAdmin(replica);
    },
    bootstrap: () => record("bootstrap", {}, () => node.bootstrap()),
    join: (request) => {
      const { clusterId, nodeId } = request;
      return record("join", { clusterId, nodeId }, () => node.join(request));
    },
    drain: (durationMs) => record("drain", { durationMs }, () => node.drain(durationMs)),
    openSnapshot: () => record("backup", {}, () => node.openSnapshot()),
  };
}

/** An action to run and record. */
export interface Recorded<T> {
  readonly entry: Omit<AuditEntry, "outcome">;
  readonly act: () => Promise<T>;
  /** Builds the entry from the result; null skips it. Default: `entry` with the outcome OK. */
  readonly describe?: (result: T) => AuditEntry | null;
}

/** Runs an action and records its outcome. @throws as `Audit.admit`, or what the action throws */
export async function recorded<T>(audit: Audit, actor: Actor, about: Recorded<T>): Promise<T> {
  const { entry, act, describe } = about;
  audit.admit();
  try {
    const result = await act();
    const done = describe === undefined ? { ...entry, outcome: "OK" } : describe(result);
    if (done !== null) audit.record(actor, done);
    return result;
  } catch (error) {
    audit.record(actor, { ...entry, outcome: codeOf(error) || "INTERNAL" });
    if (error instanceof Error) recordedErrors.add(error);
    throw error;
  }
}

/** What was rejected, and the reason. */
export interface Rejection extends Omit<AuditEntry, "outcome"> {
  readonly error: unknown;
}

/** Records a rejection, unless its error already has an entry. */
export function recordRejection(
  audit: Audit | null,
  requester: Requester,
  { error, ...entry }: Rejection,
): void {
  if (audit === null || !(error instanceof ApiError) || isRecorded(error)) return;
  recordedErrors.add(error);
  audit.reject(actorOf(requester), { ...entry, outcome: error.code });
}

/** Records a rejection and rethrows its error. */
export function reject(audit: Audit | null, requester: Requester, rejection: Rejection): never {
  recordRejection(audit, requester, rejection);
  throw rejection.error;
}

const recordedErrors = new WeakSet<Error>();

/** Whether an error, or the one that it was converted from, already has an entry. */
function isRecorded(error: Error): boolean {
  const { cause } = error;
  return recordedErrors.has(error) || (cause instanceof Error && recordedErrors.has(cause));
}
