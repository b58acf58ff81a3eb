/**
 * The one way to a node's data and membership. Whoever asks for them says what they are going to
 * do, and is rejected unless they may. Nothing else in this directory holds the node.
 */
import type { AccessResponse, AccessRules, Verb } from "@kvcluster/protocol";
import type { NodeService, ReplicaService } from "../replica/index.ts";
import { identityOf } from "./admin/membership.ts";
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
  ClusterQuestion,
  Identity,
  MemberQuestion,
  Need,
} from "./authorization.ts";
import { type Consistency, catchUp } from "./kv/catch-up.ts";
import type { IdempotentRequest } from "./kv/idempotency.ts";
import { rejectionOf } from "./kv/writes.ts";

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

/** Not bound to keys. */
const adminNeeds: readonly Need[] = [{ verb: "admin", ranges: [] }];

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

export class Gate {
  readonly #node: NodeService;
  readonly #authorizer: Authorizer;
  readonly #audit: Audit | null;

  /** @param audit null: nothing is recorded */
  constructor(node: NodeService, authorizer: Authorizer, audit: Audit | null = null) {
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
    const replica = servingReplica(this.#node, null);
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
    await servingReplica(this.#node, null).readBarrier(caller.deadlineMs);
    return this.positionFor(caller);
  }

  /**
   * The same for a read that names no key.
   * @throws ApiError REVISION_COMPACTED, REVISION_IN_FUTURE, or as `catchUp`
   */
  async positionAt(caller: Caller, { revision, stale }: Consistency): Promise<Position> {
    this.positionFor(caller);
    const replica = servingReplica(this.#node, null);
    await catchUp(replica, { revision: stale && revision, stale }, caller.deadlineMs);
    const { state } = replica.status();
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
    this.#authorize(caller, adminNeeds);
    return this.#authorizer.rules(question);
  }

  /** The node, for an administrator. @throws ApiError FORBIDDEN */
  nodeForAdmin(caller: Caller): NodeService {
    this.#authorize(caller, adminNeeds);
    return this.#audited(caller);
  }

  /**
   * The node, for a question about itself: of an administrator, or of a member on behalf of one.
   * @throws ApiError FORBIDDEN
   */
  nodeForQuestion(caller: Caller, question: MemberQuestion): NodeService {
    const { identity } = caller;
    if (identity === null) throw new ApiError("UNAUTHENTICATED", "the request has no token");
    try {
      this.#authorizer.authorizeQuestion(identity, this.#inCluster(question));
    } catch (error) {
      reject(this.#audit, caller, { action: question, about: {}, error });
    }
    return this.#audited(caller);
  }

  /**
   * A token with which this node asks another member on behalf of an administrator. The caller's
   * own must not leave this node: a member's address may lead anywhere.
   * @throws ApiError FORBIDDEN, or Error without a peer secret
   */
  questionTo(member: string, question: MemberQuestion, caller: Caller): string {
    this.#authorize(caller, adminNeeds);
    return this.#authorizer.mintQuestion(member, this.#inCluster(question));
  }

  /**
   * Records what a caller has another member do. That one's own log only knows that a member asked.
   */
  async recordAsked<T>(caller: Caller, about: Recorded<T>): Promise<T> {
    const audit = this.#audit;
    return audit === null ? await about.act() : await recorded(audit, actorOf(caller), about);
  }

  #inCluster(question: MemberQuestion): ClusterQuestion {
    return `${question} of ${this.#node.identity()?.clusterId ?? "nobody"}`;
  }

  /**
   * The replica, for what a caller owns: whoever may write anything at all can own something.
   * @throws ApiError FORBIDDEN, or why the node can't serve
   */
  replicaForWriter(caller: Caller): ReplicaService {
    this.authorizeVerb(caller, "write");
    return this.#recording(servingReplica(this.#node, caller.identity), caller);
  }

  /** The replica, for an administrator. @throws ApiError FORBIDDEN, or why the node can't serve */
  replicaForAdmin(caller: Caller): ReplicaService {
    return this.replicaFor(caller, adminNeeds);
  }

  /**
   * The replica, for what `needs` say and nothing else.
   * @throws ApiError FORBIDDEN, or why the node can't serve
   */
  replicaFor(caller: Caller, needs: readonly Need[]): ReplicaService {
    const replica = this.replicaForMore(caller, needs);
    if (this.#audit === null) return replica;
    const reads = needs.filter(({ verb }) => verb === "read");
    if (readsRecorded(this.#audit, reads)) {
      this.#audit.admit();
      const about = describeNeeds(reads);
      this.#audit.record(actorOf(caller), { action: "read", about, outcome: "OK" });
    }
    return reads.length === needs.length ? replica : this.#recording(replica, caller);
  }

  /** The same for a read that goes on, and has its entry in the audit log. */
  replicaForMore(caller: Caller, needs: readonly Need[]): ReplicaService {
    this.#authorize(caller, needs);
    const writes = needs.some(({ verb }) => verb === "write");
    return servingReplica(this.#node, writes ? caller.identity : null);
  }

  /** For leaving something out of a response. A "no" isn't recorded as a rejected request. */
  allows({ identity }: Caller, need: Need): boolean {
    return identity !== null && this.#authorizer.allows(identity, need);
  }

  #authorize(caller: Caller, needs: readonly Need[]): void {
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

  #recording(replica: ReplicaService, caller: Caller): ReplicaService {
    const audit = this.#audit;
    return audit === null ? replica : new AuditedReplica(replica, audit, actorOf(caller));
  }

  #audited(caller: Caller): NodeService {
    const audit = this.#audit;
    return audit === null ? this.#node : auditedNode(this.#node, audit, actorOf(caller));
  }
}

/**
 * The replica, when this node may serve data.
 * @param writer null for a caller who only reads
 * @throws ApiError with the phase's own code
 */
function servingReplica(node: NodeService, writer: Identity | null): ReplicaService {
  const phase = node.phase();
  switch (phase) {
    case "blank":
      throw new ApiError("NOT_BOOTSTRAPPED", "this node has no identity yet");
    case "starting":
      throw new ApiError(
        "STARTING",
        node.dataFault() ?? "this node is recovering what is on its disk",
      );
    case "removed":
      throw new ApiError("REMOVED", "this node was removed from its cluster");
    case "corrupt":
      throw new ApiError(
        "CORRUPT",
        node.dataFault() ?? "this replica is corrupt and serves nothing",
      );
    case "incompatible":
      throw new ApiError("NEWER_VERSION", node.dataFault() ?? "");
    case "serving":
    case "draining": {
      const replica = node.replica(writer);
      if (replica === null) throw new ApiError("STARTING", "this node is not serving yet");
      return replica;
    }
  }
}
