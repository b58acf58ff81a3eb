/**
 * The one way to a node's data and membership. Whoever asks for them says what they are going to
 * do, and is rejected unless they may. Nothing else in this directory holds the node.
 */
import type { AccessResponse, AccessRules, Verb } from "@kvcluster/protocol";
import type { NodeService, ReplicaService } from "../replica/index.ts";
import { identityOf } from "./admin/membership.ts";
import { type AdminPort, type ReplicaAdmin, requireServing } from "./admin/port.ts";
import { ApiError } from "./api-error.ts";
import {
  type Audit,
  AuditedReplica,
  actorOf,
  auditedNode,
  describeNeeds,
  type Peer,
  type Recorded,
  readsRecorded,
  recorded,
  reject,
} from "./audit.ts";
import type {
  AccessQuestion,
  Authorizer,
  ClientCertificate,
  Identity,
  Need,
} from "./authorization.ts";
import type { IdempotentRequest } from "./kv/idempotency.ts";
import { rejectionOf } from "./kv/writes.ts";
import type { TaskQueue } from "./limits/scheduler.ts";
import { LocalReplica } from "./replica/local-replica.ts";
import type { Consistency, ReplicaPort } from "./replica/port.ts";

/** Who asks, and how long they wait. */
export interface Caller {
  /** null when no token was verified: every call is rejected. */
  readonly identity: Identity | null;
  readonly deadlineMs: number;
  /** For the audit log. */
  readonly peer?: Peer | undefined;
  /** Of a write that takes effect once, however often it arrives. */
  readonly idempotency?: IdempotentRequest;
}

/** RFC 3339 has years of four digits. A token may end later. */
const lastMomentMs = Date.UTC(9999, 11, 31);

/** The issuer under which the audit log records what another member requests. */
const MEMBER_ISSUER = "kvcluster members";

/** Not bound to keys. */
export const adminNeeds: readonly Need[] = [{ verb: "admin", ranges: [] }];

/** What clients may know of the cluster who have any valid token. */
export interface Position {
  readonly clusterId: string;
  readonly memberId: number;
  /** 0: none is known. */
  readonly leaderId: number;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** This node's state has everything up to here. */
  readonly revision: number;
  readonly isLearner: boolean;
  readonly stateBytes: number;
}

export interface GatePorts {
  readonly authorizer: Authorizer;
  /** null: nothing is recorded. */
  readonly audit: Audit | null;
  readonly turns: TaskQueue;
}

export class Gate {
  readonly #node: NodeService;
  readonly #authorizer: Authorizer;
  readonly #audit: Audit | null;
  readonly #turns: TaskQueue;
  /**
   * The latest ports. Reusing them saves an allocation per request, and lets gets share a batch.
   */
  #reading: LocalReplica | null = null;
  #writing: LocalReplica | null = null;

  constructor(node: NodeService, { authorizer, audit, turns }: GatePorts) {
    this.#turns = turns;
    this.#node = node;
    this.#authorizer = authorizer;
    this.#audit = audit;
  }

  /**
   * Checks a token, and that it grants `verb` on anything at all, before the rest of a request is
   * read.
   * @param verb null when it isn't known yet
   * @throws ApiError UNAUTHENTICATED, TOKEN_…, FORBIDDEN
   */
  authenticate(authorization: string | undefined, verb: Verb | null, peer?: Peer): Identity {
    const identity = this.#identify(authorization, peer);
    if (verb !== null) this.authorizeVerb({ identity, peer }, verb);
    return identity;
  }

  #identify(authorization: string | undefined, peer: Peer | undefined): Identity {
    try {
      return this.#authorizer.authenticate(authorization);
    } catch (error) {
      const entry = { action: "authenticate", about: {}, error };
      return reject(this.#audit, { identity: null, peer }, entry);
    }
  }

  /**
   * Checks that a caller has `verb` on anything at all.
   * @throws ApiError UNAUTHENTICATED, FORBIDDEN
   */
  authorizeVerb(caller: Pick<Caller, "identity" | "peer">, verb: Verb): void {
    const { identity } = caller;
    if (identity === null) throw new ApiError("UNAUTHENTICATED", "the request has no token");
    try {
      this.#authorizer.authorizeVerb(identity, verb);
    } catch (error) {
      reject(this.#audit, caller, { action: verb, about: {}, error });
    }
  }

  /** @throws ApiError when it isn't valid now */
  authenticateCertificate(certificate: ClientCertificate, peer?: Peer): Identity {
    try {
      return this.#authorizer.authenticateCertificate(certificate);
    } catch (error) {
      const { commonName } = certificate;
      const entry = { action: "authenticate", about: { commonName }, error };
      return reject(this.#audit, { identity: null, peer }, entry);
    }
  }

  /** What a caller may do: nobody else's access is told. @throws ApiError FORBIDDEN */
  accessOf({ identity }: Caller): AccessResponse {
    if (identity === null) throw new ApiError("UNAUTHENTICATED", "the request has no token");
    const { notAfterMs, grants } = this.#authorizer.accessOf(identity);
    const { subject, issuer, limits = {} } = identity;
    const expiresAt = new Date(Math.min(notAfterMs, lastMomentMs)).toISOString();
    return { subject, issuer, expiresAt, grants, limits };
  }

  /** @throws ApiError UNAUTHENTICATED, or why the node can't serve */
  positionFor({ identity }: Pick<Caller, "identity">): Position {
    if (identity === null) throw new ApiError("UNAUTHENTICATED", "the request has no token");
    const replica = this.#driver(null);
    const { raft, state } = replica.status();
    return {
      clusterId: identityOf(this.#node).clusterId,
      memberId: raft.id,
      leaderId: raft.leader ?? 0,
      term: raft.term,
      commitIndex: raft.commitIndex,
      appliedIndex: state.appliedIndex,
      revision: state.revision,
      isLearner: raft.role === "learner",
      stateBytes: replica.storageStats().stateBytes,
    };
  }

  /** The same, once this node has everything that was acknowledged before. */
  async newestPositionFor(caller: Caller): Promise<Position> {
    this.positionFor(caller);
    await this.#readPort().readBarrier(caller.deadlineMs);
    return this.positionFor(caller);
  }

  /**
   * The same for a read that names no key.
   * @throws ApiError REVISION_COMPACTED, REVISION_IN_FUTURE, or as `catchUp`
   */
  async positionAt(caller: Caller, { revision, stale }: Consistency): Promise<Position> {
    this.positionFor(caller);
    const replica = this.#readPort();
    await replica.catchUp({ revision: stale && revision, stale }, caller.deadlineMs);
    const state = await replica.summary();
    if (revision !== null && (revision > state.revision || revision < state.compactRevision)) {
      const code = revision > state.revision ? "REVISION_IN_FUTURE" : "REVISION_COMPACTED";
      throw rejectionOf(code, state.revision);
    }
    return this.positionFor(caller);
  }

  /**
   * The rules in force that say who may do what, for an administrator.
   * @throws ApiError FORBIDDEN, INVALID_PARAMETER
   */
  accessRules(caller: Caller, question: AccessQuestion): Omit<AccessRules, "quotas"> {
    this.#check(caller, adminNeeds);
    return this.#authorizer.rules(question);
  }

  /** The node, for an administrator. @throws ApiError FORBIDDEN */
  nodeForAdmin(caller: Caller): AdminPort {
    this.#check(caller, adminNeeds);
    return this.#audited(caller);
  }

  /** The node, for another member. The peer transport has authenticated it. */
  nodeForMember(member: Peer & { readonly name: string }): AdminPort {
    const identity = { subject: member.name, issuer: MEMBER_ISSUER };
    return this.#audited({ identity, peer: member });
  }

  /**
   * Records what a caller has another member do. That one's own log only knows that a member asked.
   */
  async recordDelegated<T>(caller: Caller, about: Recorded<T>): Promise<T> {
    const audit = this.#audit;
    return audit === null ? await about.act() : await recorded(audit, actorOf(caller), about);
  }

  /**
   * Returns the local replica's status and membership calls, for an administrator.
   * @throws ApiError FORBIDDEN, or as `requireServing`
   */
  replicaForAdmin(caller: Caller): ReplicaAdmin {
    const node = this.nodeForAdmin(caller);
    return requireServing(node, node.replica());
  }

  /**
   * Authorizes a request and returns the replica that owns its key ranges. The caller must use the
   * port only for these ranges. The audit log records the reads of audited prefixes now, and each
   * write when it's proposed. If the request only reads, the port rejects proposals.
   *
   * @param needs at least one
   * @throws ApiError UNAUTHENTICATED, FORBIDDEN, OVERLOADED (the audit log is full), or as
   * `requireServing`
   */
  authorize(caller: Caller, needs: readonly Need[]): ReplicaPort {
    this.#check(caller, needs);
    const replica = needs.every(isRead)
      ? this.#readPort()
      : this.#writePort(caller, needs.some(isWrite));
    if (this.#audit === null) return replica;
    const reads = needs.filter(isRead);
    if (readsRecorded(this.#audit, reads)) {
      this.#audit.admit();
      const about = describeNeeds(reads);
      this.#audit.record(actorOf(caller), { action: "read", about, outcome: "OK" });
    }
    return replica;
  }

  /**
   * Authorizes the next step of a long read, such as a watch, that `authorize` has already
   * recorded. The port is read-only.
   * @throws ApiError UNAUTHENTICATED, FORBIDDEN, or as `requireServing`
   */
  reauthorize(caller: Caller, needs: readonly Need[]): ReplicaPort {
    this.#check(caller, needs);
    return this.#readPort();
  }

  /**
   * Returns the replica that holds the leases. A lease has no key range: a caller who may write any
   * key may own leases.
   * @throws ApiError UNAUTHENTICATED, FORBIDDEN, or as `requireServing`
   */
  authorizeLeases(caller: Caller): ReplicaPort {
    this.authorizeVerb(caller, "write");
    return this.#writePort(caller, true);
  }

  /** For leaving something out of a response. A "no" isn't recorded as a rejected request. */
  allows({ identity }: Caller, need: Need): boolean {
    return identity !== null && this.#authorizer.allows(identity, need);
  }

  #check(caller: Caller, needs: readonly Need[]): void {
    const { identity } = caller;
    if (identity === null) throw new ApiError("UNAUTHENTICATED", "the request has no token");
    if (needs.length === 0) throw new Error("a call without needs would run unauthorized");
    try {
      this.#authorizer.authorize(identity, needs);
    } catch (error) {
      const action = [...new Set(needs.map(({ verb }) => verb))].join("+");
      reject(this.#audit, caller, { action, about: describeNeeds(needs), error });
    }
  }

  #readPort(): ReplicaPort {
    const driver = this.#driver(null);
    if (this.#reading?.driver !== driver) {
      this.#reading = new LocalReplica(driver, this.#turns, "read");
    }
    return this.#reading;
  }

  /** @param isCharged the writes count against the caller's allowance while the disk is filling */
  #writePort(caller: Caller, isCharged: boolean): ReplicaPort {
    const driver = this.#driver(isCharged ? caller.identity : null);
    if (this.#writing?.driver !== driver) {
      this.#writing = new LocalReplica(driver, this.#turns, "write");
    }
    const audit = this.#audit;
    return audit === null
      ? this.#writing
      : new AuditedReplica(this.#writing, audit, actorOf(caller));
  }

  #driver(writer: Identity | null): ReplicaService {
    return requireServing(this.#node, this.#node.replica(writer));
  }

  #audited(caller: Pick<Caller, "identity" | "peer">): AdminPort {
    const audit = this.#audit;
    return audit === null ? this.#node : auditedNode(this.#node, audit, actorOf(caller));
  }
}

function isRead({ verb }: Need): boolean {
  return verb === "read";
}

function isWrite({ verb }: Need): boolean {
  return verb === "write";
}
