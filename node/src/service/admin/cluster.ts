/** Membership and leadership. Every call works on any node: the replica forwards to the leader. */
import type {
  AddMemberBody,
  AddMemberResponse,
  ClusterHistory,
  ClusterStatus,
  ClusterWatches,
  JoinBody,
  MemberAddressesBody,
  MemberHistory,
  MemberWatches,
} from "@kvcluster/protocol";
import {
  type MembershipChange,
  type NodeId,
  toClusterId,
  toIncarnation,
  toNodeId,
} from "../../raft/index.ts";
import { type Identity as NodeIdentity, ReplicaError } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { Caller, Gate } from "../gate.ts";
import type { Watches } from "../watch/watches.ts";
import {
  checkAddresses,
  clusterStatus,
  findMember,
  identityOf,
  leaderOf,
  readMember,
} from "./membership.ts";
import { type AskMember, askOthers, type MemberAddress } from "./other-members.ts";
import type { ReplicaAdmin } from "./port.ts";

export type Leader = ClusterStatus["leader"];

/** The recent past of this node, in spans that ended after `sinceMs`. */
export type OwnHistory = (everyMs: number, sinceMs: number) => MemberHistory;

export interface HistoryRequest {
  /** The shortest spans that are of use. */
  readonly everyMs: number;
  /** Milliseconds since 1970: earlier spans are known. */
  readonly sinceMs: number;
  /** null: of this node only. */
  readonly ask: AskMember<MemberHistory> | null;
}

export interface DrainRequest {
  /** null: the member isn't ready again until it restarts. */
  readonly durationMs: number | null;
  /** Asks another member to drain. */
  readonly ask: (member: MemberAddress) => Promise<Leader>;
}

/** All for administrators. @throws ApiError or ReplicaError */
export class Cluster {
  readonly #gate: Gate;
  readonly #ownHistory: OwnHistory;
  readonly #watches: Pick<Watches, "count" | "groups">;

  constructor(gate: Gate, ownHistory: OwnHistory, watches: Pick<Watches, "count" | "groups">) {
    this.#gate = gate;
    this.#ownHistory = ownHistory;
    this.#watches = watches;
  }

  status(caller: Caller): ClusterStatus {
    const status = this.#gate.replicaForAdmin(caller).status();
    return clusterStatus(identityOf(this.#gate.nodeForAdmin(caller)), status);
  }

  /** The recent past of all members: whoever asks may reach only this one. */
  async history(caller: Caller, request: HistoryRequest): Promise<ClusterHistory> {
    const { everyMs, sinceMs, ask } = request;
    this.#gate.nodeForQuestion(caller, "history");
    const own = this.#ownHistory(everyMs, sinceMs);
    if (ask === null) return { members: [own], silent: [] };
    const { responses, silent } = await askOthers({ gate: this.#gate, caller }, "history", ask);
    return { members: [own, ...responses], silent };
  }

  /** Who watches what, on all members or on this one. @param ask null: this one */
  async watches(caller: Caller, ask: AskMember<MemberWatches> | null): Promise<ClusterWatches> {
    const { name } = this.#gate.nodeForQuestion(caller, "watches");
    const own = { name, open: this.#watches.count, groups: this.#watches.groups() };
    if (ask === null) return { members: [own], silent: [] };
    const { responses, silent } = await askOthers({ gate: this.#gate, caller }, "watches", ask);
    return { members: [own, ...responses], silent };
  }

  /** Makes a cluster of this blank node. */
  async bootstrap(caller: Caller): Promise<NodeIdentity> {
    return await this.#gate.nodeForAdmin(caller).bootstrap();
  }

  /** Gives this blank node the identity under which a cluster has admitted it. */
  async join(caller: Caller, body: JoinBody): Promise<NodeIdentity> {
    const request = {
      clusterId: toClusterId(body.clusterId),
      nodeId: toNodeId(body.nodeId),
      members: body.members.map(readMember),
    };
    return await this.#gate.nodeForAdmin(caller).join(request);
  }

  /** Admits a blank node as a learner. */
  async add(caller: Caller, wanted: AddMemberBody): Promise<AddMemberResponse> {
    const { featureVersionSupported, ...body } = wanted;
    checkAddresses(body);
    const replica = this.#gate.replicaForAdmin(caller);
    const { featureVersion } = replica.status().state.settings;
    if (featureVersionSupported < featureVersion) {
      throw new ApiError(
        "CHANGE_REJECTED",
        `${body.name} supports feature version ${featureVersionSupported}, the cluster uses ` +
          `${featureVersion}: upgrade that node first`,
      );
    }
    const learner = { ...body, incarnation: toIncarnation(body.incarnation) };
    const index = await admit(replica, { type: "addLearner", ...learner }, caller.deadlineMs);
    // A node's id is the index of the entry that admitted it. On a follower that entry may not have
    // arrived yet, so the new member is added to what is known here.
    const known = replica.status().raft.configuration.members;
    const added = { id: index, role: "learner", ...body } as const;
    const members = [...known.filter(({ id }) => id !== index), added];
    const { clusterId } = identityOf(this.#gate.nodeForAdmin(caller));
    return { index, clusterId, nodeId: index, members };
  }

  /** @returns the index of the change in the log */
  async change(
    caller: Caller,
    idOrName: string,
    type: "promote" | "demote" | "remove",
  ): Promise<number> {
    return await this.#change(caller, idOrName, (nodeId) => ({ type, nodeId }));
  }

  /** Changes where a member is reached. @returns the index of the change in the log */
  async move(caller: Caller, idOrName: string, body: MemberAddressesBody): Promise<number> {
    return await this.#change(caller, idOrName, (nodeId, member) => {
      const addresses = {
        peerAddress: body.peerAddress ?? member.peerAddress,
        clientAddress: body.clientAddress ?? member.clientAddress,
      };
      checkAddresses(addresses);
      return { type: "updateAddresses", nodeId, ...addresses };
    });
  }

  /** @param target id or name of a voter; null: the best one */
  async transfer(caller: Caller, target: string | null): Promise<Leader> {
    const replica = this.#gate.replicaForAdmin(caller);
    const id = target === null ? null : findMember(replica.status().raft, target).id;
    await replica.admin({ type: "transferLeadership", target: id }, caller.deadlineMs);
    return leaderOf(replica.status().raft);
  }

  /** @param durationMs null: the node isn't ready again until it restarts */
  async drain(caller: Caller, durationMs: number | null): Promise<Leader> {
    const node = this.#gate.nodeForQuestion(caller, "drain");
    await node.drain(durationMs ?? undefined);
    const replica = node.replica();
    return replica === null ? null : leaderOf(replica.status().raft);
  }

  /**
   * Drains any member: another one is asked by this node, since whoever calls may reach only this.
   * @param ask rejects with an error that says why the member didn't respond
   */
  async drainMember(
    caller: Caller,
    idOrName: string,
    { durationMs, ask }: DrainRequest,
  ): Promise<Leader> {
    const { name: ownName } = this.#gate.nodeForAdmin(caller);
    const { raft } = this.#gate.replicaForAdmin(caller).status();
    const { name, clientAddress } = findMember(raft, idOrName);
    if (name === ownName) return await this.drain(caller, durationMs);
    const token = this.#gate.questionTo(name, "drain", caller);
    const act = async (): Promise<Leader> => {
      try {
        return await ask({ clientAddress, token });
      } catch (cause) {
        const why = cause instanceof Error ? cause.message : String(cause);
        const detail = `${name} didn't confirm that it drains: ${why}`;
        throw new ApiError("OUTCOME_UNKNOWN", detail, { cause, outcome: "unknown" });
      }
    };
    const entry = { action: "drain", about: { member: name, durationMs } };
    return await this.#gate.recordAsked(caller, { entry, act });
  }

  async #change(
    caller: Caller,
    idOrName: string,
    toChange: (nodeId: NodeId, member: ReturnType<typeof findMember>) => MembershipChange,
  ): Promise<number> {
    const replica = this.#gate.replicaForAdmin(caller);
    const member = findMember(replica.status().raft, idOrName);
    const change = toChange(member.id, member);
    return await replica.admin({ type: "changeMembership", change }, caller.deadlineMs);
  }
}

/**
 * Repeating the request returns the same id: its response may have been lost, or the node didn't
 * join yet.
 */
async function admit(
  replica: ReplicaAdmin,
  change: Extract<MembershipChange, { readonly type: "addLearner" }>,
  deadlineMs: number,
): Promise<number> {
  try {
    return await replica.admin({ type: "changeMembership", change }, deadlineMs);
  } catch (error) {
    if (!(error instanceof ReplicaError) || error.reason !== "changeInvalid") throw error;
    await replica.readBarrier(deadlineMs);
    const { members } = replica.status().raft.configuration;
    const { name, incarnation } = change;
    const admitted = members.find((one) => one.name === name && one.incarnation === incarnation);
    if (admitted === undefined) throw error;
    return admitted.id;
  }
}
