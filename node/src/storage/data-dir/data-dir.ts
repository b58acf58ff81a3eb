/**
 * A node's data directory. It is locked while it's open, and blank until the node bootstraps, joins
 * or restores a cluster. Nothing in it changes before the lock is held.
 *
 *   FORMAT       version of this layout; written first (format.ts)
 *   LOCK         see lock.ts
 *   member/      see member-files.ts; absent on a blank node
 *   standby/     a standby's state; removed when a member opens the directory
 *   keys-in-use  the encryption keys that the data may need; written by crypto/
 *   logins       the login tokens that are in use; written by auth/
 */
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync } from "node:fs";
import { resolve } from "node:path";
import { ioError, StorageError } from "../../mvcc/index.ts";
import {
  type Incarnation,
  type LogIndex,
  type Term,
  toClusterId,
  toIncarnation,
} from "../../raft/index.ts";
import type { Identity, JoinRequest } from "../../replica/index.ts";
import { removeEngine } from "../engine/recreate.ts";
import { realFiles } from "../files.ts";
import type { LogOptions } from "../log/log.ts";
import { STORAGE_DEFAULTS, type StorageOptions } from "../options.ts";
import { type BootstrapRequest, bootstrapMember, joinMember } from "./bootstrap.ts";
import {
  assertOurs,
  checkFormat,
  FORMAT_FILE,
  foreignError,
  IGNORED_NAMES,
  KEY_USE_FILE,
  OUR_NAMES,
  STANDBY_DIRECTORY,
} from "./format.ts";
import { type DirectoryLock, lockDirectory } from "./lock.ts";
import {
  beginMember,
  finishMember,
  MEMBER_DIRECTORY,
  readMember,
  stateName,
  UNFINISHED_MEMBER_DIRECTORY,
} from "./member-files.ts";

export interface DataDirOptions {
  /** The name of this node. Another node's data directory is rejected. */
  readonly name: string;
  readonly storage?: StorageOptions;
  /** Called for each repair after a crash, with a message for the log. */
  readonly onNotice?: (text: string) => void;
}

export interface BootstrapAddresses {
  readonly peerAddress: string;
  readonly clientAddress: string;
}

/** The member that a restore has built. */
interface RestoredMember {
  readonly identity: Identity;
  /** The index and term of the last log entry that the restored state includes. */
  readonly base: { readonly index: LogIndex; readonly term: Term };
}

/** An open, locked data directory. Use `openDataDir` to get one. */
export class DataDir {
  readonly path: string;
  readonly options: DataDirOptions;
  readonly #lock: DirectoryLock;
  /**
   * A random ID for this start of a blank node. It isn't stored until the node joins, so a copy of
   * a blank directory gets another one, and a join request is valid for only one start of one node.
   */
  readonly #blankIncarnation: Incarnation = toIncarnation(randomBytes(16).toString("hex"));
  #identity: Identity | null;

  constructor(path: string, options: DataDirOptions, lock: DirectoryLock) {
    this.path = path;
    this.options = options;
    this.#lock = lock;
    this.#identity = this.#open();
  }

  /** This node's identity, or null while the node is blank. */
  get identity(): Identity | null {
    return this.#identity;
  }

  /** The random ID of this data directory, under which a cluster admits this node. */
  get incarnation(): Incarnation {
    return this.#identity?.incarnation ?? this.#blankIncarnation;
  }

  /**
   * Creates a one-node cluster from this blank node.
   * @throws StorageError ALREADY_BOOTSTRAPPED
   */
  bootstrap(addresses: BootstrapAddresses): Identity {
    this.#assertBlank();
    const request = { ...this.#newCluster(addresses), log: this.#logOptions() };
    this.#identity = bootstrapMember(realFiles, this.path, request);
    this.#removeStandby();
    return this.#identity;
  }

  /**
   * Creates a one-node cluster on this blank node from existing data. The member directory is
   * renamed into place at the end, so a failed or interrupted restore leaves the node blank.
   * @param build writes the new cluster's state to the given path
   * @throws StorageError ALREADY_BOOTSTRAPPED, DISK_FULL; whatever `build` throws
   */
  async restore<T extends RestoredMember>(
    addresses: BootstrapAddresses,
    build: (path: string, cluster: BootstrapRequest) => Promise<T>,
  ): Promise<Omit<T, "base">> {
    this.#assertBlank();
    const unfinished = beginMember(realFiles, this.path);
    try {
      const path = `${unfinished}/${stateName(1)}`;
      const { base, ...restored } = await build(path, this.#newCluster(addresses));
      finishMember(realFiles, this.path, {
        identity: restored.identity,
        provisional: { members: [] },
        hardState: { currentTerm: base.term, votedFor: null },
        entries: [],
        // Start the log after the restored snapshot, so that joining members must get a snapshot.
        base,
        log: this.#logOptions(),
      });
      this.#identity = restored.identity;
      return restored;
    } catch (error) {
      realFiles.removeTree(unfinished);
      throw error;
    }
  }

  /**
   * Returns why this directory can't become the member in a join request, or null if it can. After
   * data loss, a repeated request would revive a member that has forgotten its votes and the
   * entries that it acknowledged.
   */
  admissionError({ nodeId, members }: JoinRequest): string | null {
    const { name } = this.options;
    const admitted = members.find(({ id }) => id === nodeId);
    if (admitted === undefined) return `the request doesn't list member ${nodeId}`;
    if (admitted.name !== name) return `member ${nodeId} is ${admitted.name}, this is ${name}`;
    if (admitted.incarnation === this.incarnation) return null;
    return (
      `member ${nodeId} was admitted as incarnation ${admitted.incarnation}, ` +
      `this node is now ${this.incarnation}: remove the member and admit the node again`
    );
  }

  /**
   * Turns this blank node into a member of the cluster that admitted it.
   * @throws StorageError ALREADY_BOOTSTRAPPED, WRONG_IDENTITY
   */
  join(request: JoinRequest): Identity {
    this.#assertBlank();
    const error = this.admissionError(request);
    if (error !== null) throw new StorageError("WRONG_IDENTITY", error);
    const { clusterId, nodeId, members } = request;
    const { incarnation } = this;
    const identity = { clusterId, nodeId, incarnation, name: this.options.name };
    const log = this.#logOptions();
    this.#identity = joinMember(realFiles, this.path, { identity, members, log });
    this.#removeStandby();
    return this.#identity;
  }

  /** Releases the lock. Close the storage first. */
  close(): void {
    this.#lock.release();
  }

  #open(): Identity | null {
    const names = readdirSync(this.path).filter((name) => !IGNORED_NAMES.includes(name));
    const foreign = names.filter((name) => !OUR_NAMES.includes(name));
    if (foreign.length > 0) throw foreignError(this.path, foreign);
    const isMember = names.includes(MEMBER_DIRECTORY);
    checkFormat(this.path, names.includes(FORMAT_FILE), isMember);
    if (names.includes(UNFINISHED_MEMBER_DIRECTORY)) {
      this.#notice(
        `removed ${this.path}/${UNFINISHED_MEMBER_DIRECTORY}, left by an interrupted bootstrap`,
      );
      realFiles.removeTree(`${this.path}/${UNFINISHED_MEMBER_DIRECTORY}`);
    }
    // Forget which encryption keys a blank node used, so that it can start with different ones.
    if (!isMember && names.includes(KEY_USE_FILE)) {
      realFiles.unlink(`${this.path}/${KEY_USE_FILE}`);
      realFiles.syncDirectory(this.path);
    }
    if (!isMember) return null;
    const identity = this.#readIdentity();
    this.#removeStandby();
    return identity;
  }

  #removeStandby(): void {
    removeEngine(`${this.path}/${STANDBY_DIRECTORY}`);
  }

  #readIdentity(): Identity {
    const { identity } = readMember(realFiles, `${this.path}/${MEMBER_DIRECTORY}`);
    if (identity.name === this.options.name) return identity;
    throw new StorageError(
      "WRONG_IDENTITY",
      `${this.path} holds the data of node ${JSON.stringify(identity.name)} of cluster ` +
        `${identity.clusterId}, this node is ${JSON.stringify(this.options.name)}`,
    );
  }

  #assertBlank(): void {
    if (this.#identity === null) return;
    const { clusterId, nodeId } = this.#identity;
    const message = `${this.path} already belongs to node ${nodeId} of cluster ${clusterId}`;
    throw new StorageError("ALREADY_BOOTSTRAPPED", message);
  }

  #newCluster({ peerAddress, clientAddress }: BootstrapAddresses): BootstrapRequest {
    const clusterId = toClusterId(randomBytes(16).toString("hex"));
    const { incarnation, options } = this;
    return { clusterId, incarnation, name: options.name, peerAddress, clientAddress };
  }

  #notice(text: string): void {
    this.options.onNotice?.(text);
  }

  #logOptions(): LogOptions {
    return {
      ...(this.options.storage ?? STORAGE_DEFAULTS),
      random: () => randomBytes(4).readUInt32BE() / 0x1_0000_0000,
      onNotice: (text) => this.#notice(text),
    };
  }
}

/**
 * Opens and locks a node's data directory, and creates it if necessary.
 * @throws StorageError LOCKED, FOREIGN_DIRECTORY, WRONG_IDENTITY, UNSUPPORTED_FORMAT,
 *   NEWER_VERSION, CORRUPT, IO
 */
export function openDataDir(path: string, options: DataDirOptions): DataDir {
  const absolute = resolve(path);
  try {
    mkdirSync(absolute, { recursive: true, mode: 0o700 });
  } catch (cause) {
    throw ioError(`create the data directory ${absolute}`, cause);
  }
  assertOurs(absolute);
  const lock = lockDirectory(absolute);
  try {
    return new DataDir(absolute, options, lock);
  } catch (error) {
    lock.release();
    throw error;
  }
}
