/**
 * The small files in a member's directory. The directory is built under another name and renamed
 * when it is complete, so an interrupted bootstrap is never mistaken for a member.
 *
 *   member/identity.json  written once
 *   member/CURRENT        names the current state; replaced atomically by each snapshot install
 *   member/DIVERGED       written once, if the state fails the corruption check
 *   member/COPIED         exists until a check has confirmed a state that came from a snapshot
 *   member/LINEAGE        the latest leaders' epochs, and the proof of a rollback if there is one
 *   member/log/           the segments of the Raft log
 *   member/state-<n>/     a RocksDB database
 */

import { crc32 } from "node:zlib";
import { checkGroup, corrupt, StorageError, unknownFormat } from "../../mvcc/index.ts";
import {
  type Configuration,
  decodeConfiguration,
  type Entry,
  encodeConfiguration,
  type HardState,
  type LogIndex,
  RAFT_GROUP,
  toClusterId,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../raft/index.ts";
import type { Divergence, Identity, LineageRecord } from "../../replica/index.ts";
import { type Files, readWhole, writeAtomically } from "../files.ts";
import { type LogOptions, SegmentedLog } from "../log/log.ts";

export const MEMBER_DIRECTORY = "member";
export const UNFINISHED_MEMBER_DIRECTORY = "member.new";
const FORMAT = 1;

/** The member's identity, and the peers to contact until its log has a configuration. */
export interface MemberRecord {
  readonly identity: Identity;
  /** The peers to contact at first. Empty on the node that bootstrapped the cluster. */
  readonly provisional: Configuration;
}

/** The contents of the CURRENT file, which names the state directory in use. */
export interface CurrentState {
  /** Name of the directory, `state-<n>`. */
  readonly state: string;
  /** The snapshot that this state came from, until the log has been reset to it. */
  readonly pendingSnapshot: { readonly index: number; readonly term: number } | null;
}

export interface NewMember extends MemberRecord {
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
  /** The last entry of the member's initial state, if it has one. The log continues after it. */
  readonly base?: { readonly index: number; readonly term: number };
  readonly log: LogOptions;
}

export function logDirectory(member: string): string {
  return `${member}/log`;
}

export function stateName(number: number): string {
  return `state-${number}`;
}

export function stateNumber(name: string): number | null {
  const match = /^state-([1-9]\d{0,14})$/.exec(name);
  return match === null ? null : Number(match[1]);
}

/** Creates a member in a data directory, atomically even if the power fails. */
export function createMember(files: Files, root: string, made: NewMember): void {
  beginMember(files, root);
  finishMember(files, root, made);
}

/**
 * Starts creating a member.
 * @returns an empty directory for the state, until `finishMember`
 */
export function beginMember(files: Files, root: string): string {
  const unfinished = `${root}/${UNFINISHED_MEMBER_DIRECTORY}`;
  files.removeTree(unfinished);
  files.makeDirectory(unfinished);
  return unfinished;
}

export function finishMember(files: Files, root: string, made: NewMember): void {
  const unfinished = `${root}/${UNFINISHED_MEMBER_DIRECTORY}`;
  files.makeDirectory(logDirectory(unfinished));
  const { hardState, identity } = made;
  const { clusterId } = identity;
  const start = { ...made.log, clusterId, hardState };
  const log = SegmentedLog.create(files, logDirectory(unfinished), start);
  if (made.base !== undefined) log.reset(made.base.index, made.base.term);
  if (made.entries.length > 0) log.append(null, made.entries);
  log.close();
  writeCurrent(files, unfinished, { state: stateName(1), pendingSnapshot: null });
  const provisional = Buffer.from(encodeConfiguration(made.provisional)).toString("base64");
  const record = { format: FORMAT, group: RAFT_GROUP, ...identity, provisional };
  writeJson(files, `${unfinished}/identity.json`, record);
  files.syncDirectory(unfinished);
  files.rename(unfinished, `${root}/${MEMBER_DIRECTORY}`);
  files.syncDirectory(root);
}

/**
 * Reads identity.json.
 * @throws StorageError CORRUPT, UNSUPPORTED_FORMAT or NEWER_VERSION
 */
export function readMember(files: Files, member: string): MemberRecord {
  return readJson(files, `${member}/identity.json`, (fields) => {
    checkGroup(`${member}/identity.json`, count(fields, "group"));
    return {
      identity: {
        clusterId: toClusterId(text(fields, "clusterId")),
        nodeId: toNodeId(count(fields, "nodeId")),
        incarnation: toIncarnation(text(fields, "incarnation")),
        name: text(fields, "name"),
      },
      provisional: decodeConfiguration(Buffer.from(text(fields, "provisional"), "base64")),
    };
  });
}

/**
 * Reads the CURRENT file.
 * @throws StorageError CORRUPT, UNSUPPORTED_FORMAT or NEWER_VERSION
 */
export function readCurrent(files: Files, member: string): CurrentState {
  return readJson(files, `${member}/CURRENT`, (fields) => {
    const state = text(fields, "state");
    if (stateNumber(state) === null)
      throw new TypeError(`${state} is not the name of a state directory`);
    const { pendingSnapshot } = fields;
    if (pendingSnapshot === null) return { state, pendingSnapshot };
    if (!isObject(pendingSnapshot)) throw new TypeError("pendingSnapshot is not an object");
    const index = toLogIndex(count(pendingSnapshot, "index"));
    const term = toTerm(count(pendingSnapshot, "term"));
    return { state, pendingSnapshot: { index, term } };
  });
}

/** Replaces the CURRENT file. This is the commit point of a snapshot install. */
export function writeCurrent(files: Files, member: string, current: CurrentState): void {
  writeJson(files, `${member}/CURRENT`, { format: FORMAT, ...current });
}

/**
 * The divergence that an earlier run found, or null.
 * @throws StorageError CORRUPT, UNSUPPORTED_FORMAT
 */
export function readDivergence(files: Files, member: string): Divergence | null {
  const path = `${member}/DIVERGED`;
  if (!files.exists(path)) return null;
  return readJson(files, path, (fields) => ({
    index: toLogIndex(count(fields, "index")),
    expected: count(fields, "expected"),
    actual: count(fields, "actual"),
  }));
}

/** Records a state hash mismatch in its own file, which survives installing a snapshot. */
export function writeDivergence(files: Files, member: string, divergence: Divergence): void {
  writeJson(files, `${member}/DIVERGED`, { format: FORMAT, ...divergence });
}

/**
 * Reads the index of an unverified snapshot.
 * @throws StorageError CORRUPT, UNSUPPORTED_FORMAT
 */
export function readCopiedIndex(files: Files, member: string): LogIndex | null {
  const path = `${member}/COPIED`;
  if (!files.exists(path)) return null;
  return readJson(files, path, (fields) => toLogIndex(count(fields, "index")));
}

export function writeCopiedIndex(files: Files, member: string, index: LogIndex): void {
  writeJson(files, `${member}/COPIED`, { format: FORMAT, index });
}

/** Deletes a member's COPIED file without a sync. If it reappears, it's deleted again later. */
export function removeCopiedIndex(files: Files, member: string): void {
  files.unlink(`${member}/COPIED`);
}

/**
 * Reads a member's lineage, which is empty without a file.
 * @throws as `readDivergence`
 */
export function readLineage(files: Files, member: string): LineageRecord {
  const path = `${member}/LINEAGE`;
  if (!files.exists(path)) return { epochs: [], rollback: null };
  return readJson(files, path, ({ epochs, rollback, checksum }) => {
    // A damaged number would look like proof of another history, and could stop the cluster.
    if (checksum !== crc32(JSON.stringify([epochs, rollback]))) throw new TypeError("bad checksum");
    if (!Array.isArray(epochs)) throw new TypeError("epochs is not an array");
    if (rollback !== null && !isObject(rollback)) throw new TypeError("rollback is not an object");
    return {
      epochs: epochs.map((epoch: Fields) => ({
        term: count(epoch, "term"),
        id: count(epoch, "id"),
        firstIndex: count(epoch, "firstIndex"),
        startedAtMs: count(epoch, "startedAtMs"),
        previousTerm: count(epoch, "previousTerm"),
      })),
      rollback: rollback && {
        reason: text(rollback, "reason"),
        epochId: rollback["epochId"] === null ? null : count(rollback, "epochId"),
      },
    };
  });
}

export function writeLineage(files: Files, member: string, record: LineageRecord): void {
  const checksum = crc32(JSON.stringify([record.epochs, record.rollback]));
  writeJson(files, `${member}/LINEAGE`, { format: FORMAT, ...record, checksum });
}

type Fields = Readonly<Record<string, unknown>>;

function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function text(fields: Fields, name: string): string {
  const value = fields[name];
  if (typeof value !== "string") throw new TypeError(`${name} is not a string`);
  return value;
}

function count(fields: Fields, name: string): number {
  const value = fields[name];
  if (typeof value !== "number") throw new TypeError(`${name} is not a number`);
  return value;
}

function writeJson(files: Files, path: string, value: object): void {
  writeAtomically(files, path, new TextEncoder().encode(`${JSON.stringify(value, null, 2)}\n`));
}

function readJson<T>(files: Files, path: string, decode: (fields: Fields) => T): T {
  if (!files.exists(path)) throw corrupt(path, "the file is missing");
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(readWhole(files, path)));
    if (!isObject(value)) throw new TypeError("no object");
    if (value["format"] !== FORMAT) throw otherFormat(path, count(value, "format"));
    return decode(value);
  } catch (cause) {
    if (cause instanceof StorageError) throw cause;
    const detail = cause instanceof Error ? cause.message : String(cause);
    throw corrupt(path, `cannot be read: ${detail}`, cause);
  }
}

function otherFormat(path: string, found: number): StorageError {
  return unknownFormat({ path, what: "format", found, known: FORMAT });
}
