/** Gives a blank node its identity: as the first member of a new cluster, or as one that joins. */
import {
  type ClusterId,
  type Configuration,
  encodeConfiguration,
  type Incarnation,
  type Member,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../raft/index.ts";
import type { Identity } from "../../replica/index.ts";
import type { Files } from "../files.ts";
import type { LogOptions } from "../log/log.ts";
import { createMember } from "./member-files.ts";

export interface BootstrapRequest {
  /** The cluster ID, which is random and generated once per cluster. */
  readonly clusterId: ClusterId;
  readonly incarnation: Incarnation;
  readonly name: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
}

export interface JoinRecord {
  readonly identity: Identity;
  /** The peers to contact until the log has a configuration. Not trusted for anything else. */
  readonly members: readonly Member[];
}

const FIRST_TERM = toTerm(1);
const FIRST_NODE = toNodeId(1);

/**
 * Creates a one-node cluster. Its log holds one entry (index 1, term 1): the configuration with
 * this node as the only voter. The node's ID is the index of that entry.
 */
export function bootstrapMember(
  files: Files,
  root: string,
  { log, ...request }: BootstrapRequest & { readonly log: LogOptions },
): Identity {
  const { clusterId, ...member } = request;
  const identity = {
    clusterId,
    nodeId: FIRST_NODE,
    incarnation: member.incarnation,
    name: member.name,
  };
  const configuration: Configuration = {
    members: [{ id: FIRST_NODE, ...member, role: "voter" }],
  };
  createMember(files, root, {
    identity,
    provisional: { members: [] },
    hardState: { currentTerm: FIRST_TERM, votedFor: FIRST_NODE },
    entries: [
      {
        index: toLogIndex(1),
        term: FIRST_TERM,
        type: "configuration",
        data: encodeConfiguration(configuration),
      },
    ],
    log,
  });
  return identity;
}

/** Creates a member with an empty log, which waits for the leader to send it data. */
export function joinMember(
  files: Files,
  root: string,
  { identity, members, log }: JoinRecord & { readonly log: LogOptions },
): Identity {
  createMember(files, root, {
    identity,
    provisional: { members: [...members].sort((a, b) => a.id - b.id) },
    hardState: { currentTerm: toTerm(0), votedFor: null },
    entries: [],
    log,
  });
  return identity;
}
