/**
 * Random peer messages that cover every value that their types allow. The generator tables list
 * every field and case, even optional ones, so a new one doesn't compile until it's listed here.
 */

import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import {
  type Configuration,
  type Entry,
  encodeConfiguration,
  type Member,
  type MembershipChange,
  type Message,
  type SnapshotMetadata,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../../src/raft/index.ts";
import type { ForwardedProposal, PeerMessage } from "../../../src/replica/index.ts";
import type { Direction } from "../../../src/transport/codec/peer-message.ts";
import type { SnapshotBegin } from "../../../src/transport/snapshot/frames.ts";

/** A fixed seed gives the same values in every run. */
const draw = seededRandom(1);

function random(below: number): number {
  return Math.floor(draw() * below);
}

function pick<T>(...items: readonly [T, ...T[]]): T {
  return items[random(items.length)] ?? items[0];
}

function count(): number {
  return pick(0, 1, random(1_000), 2 ** 32 + random(9), Number.MAX_SAFE_INTEGER);
}

function index() {
  return toLogIndex(count());
}

function term() {
  return toTerm(count());
}

function nodeId() {
  return toNodeId(1 + random(2 ** 31));
}

function flag() {
  return pick(true, false);
}

function text() {
  return pick("", "a", "näme", "x".repeat(300), `n${random(99)}`);
}

function bytes() {
  return new Uint8Array(pick(0, 1, 5_000)).fill(random(256));
}

function incarnation() {
  return toIncarnation(
    random(2 ** 32)
      .toString(16)
      .padStart(32, "0"),
  );
}

function list<T>(make: (at: number) => T): T[] {
  return Array.from({ length: random(4) }, (_, at) => make(at));
}

function reason() {
  return pick("notLeader", "changeInvalid", "readDropped");
}

type Makers<T> = { readonly [Field in keyof Required<T>]: () => T[Field] };

/** Builds an object from a generator per field. Omits fields whose generator returns undefined. */
function make<T extends object>(makers: Makers<T>): T {
  return Object.fromEntries(
    Object.entries<() => unknown>(makers)
      .map(([field, value]) => [field, value()] as const)
      .filter(([, value]) => value !== undefined),
  ) as T;
}

function member(id: number): Member {
  const role = pick("voter", "learner");
  return make<Member>({
    id: () => toNodeId(id),
    incarnation,
    name: text,
    peerAddress: text,
    clientAddress: text,
    role: () => role,
    // Only a learner can have the `demoted` flag, which marks a former voter.
    demoted: () => (role === "learner" ? pick(true, undefined) : undefined) as true,
  });
}

function configuration(): Configuration {
  return {
    members: list((at) => member(1 + at * 1_000 + random(999))),
  };
}

function snapshot(): SnapshotMetadata {
  return make<SnapshotMetadata>({
    index,
    term,
    configuration,
    configurationIndex: index,
  });
}

const addresses = { peerAddress: text, clientAddress: text };
const changes: { readonly [Type in MembershipChange["type"]]: () => object } = {
  addLearner: () => make({ incarnation, name: text, ...addresses }),
  promote: () => make({ nodeId }),
  demote: () => make({ nodeId }),
  remove: () => make({ nodeId }),
  updateAddresses: () => make({ nodeId, ...addresses }),
};

type Body<Type extends Message["type"]> = Omit<
  Extract<Message, { readonly type: Type }>,
  "type" | "from" | "to" | "term"
>;
const lastLog = { lastLogIndex: index, lastLogTerm: term };

const raftBodies: { readonly [Type in Message["type"]]: () => Body<Type> } = {
  requestPreVote: () => make<Body<"requestPreVote">>(lastLog),
  requestPreVoteResponse: () => make<Body<"requestPreVoteResponse">>({ voteGranted: flag }),
  requestVote: () => make<Body<"requestVote">>({ ...lastLog, leadershipTransfer: flag }),
  requestVoteResponse: () => make<Body<"requestVoteResponse">>({ voteGranted: flag }),
  appendEntries: () => {
    const prevLogIndex = toLogIndex(random(2 ** 31));
    const prevLogTerm = toTerm(random(2 ** 31));
    const entry = (at: number): Entry => {
      const type = pick("noop", "command", "configuration");
      return make<Entry>({
        index: () => toLogIndex(prevLogIndex + 1 + at),
        term: () => toTerm(prevLogTerm + at),
        type: () => type,
        data: () => (type === "configuration" ? encodeConfiguration(configuration()) : bytes()),
      });
    };
    return make<Body<"appendEntries">>({
      prevLogIndex: () => prevLogIndex,
      prevLogTerm: () => prevLogTerm,
      entries: () => list(entry),
      leaderCommit: index,
      durableIndex: () => pick(undefined, index()),
    });
  },
  appendEntriesResponse: () =>
    make<Body<"appendEntriesResponse">>({
      success: flag,
      matchIndex: index,
      rejectedIndex: index,
      conflictIndex: index,
      conflictTerm: term,
    }),
  heartbeat: () => make<Body<"heartbeat">>({ leaderCommit: index, readSequence: count }),
  heartbeatResponse: () =>
    make<Body<"heartbeatResponse">>({
      readSequence: count,
      durableIndex: () => pick(undefined, index()),
    }),
  installSnapshot: () => make<Body<"installSnapshot">>({ snapshot }),
  timeoutNow: () => ({}),
  readIndexRequest: () => make<Body<"readIndexRequest">>({ batch: count }),
  readIndexResponse: () =>
    make<Body<"readIndexResponse">>({ batch: count, readIndex: () => pick(null, index()) }),
};

function keysOf<Key extends string>(table: Readonly<Record<Key, unknown>>): readonly Key[] {
  return Object.keys(table) as Key[];
}

function everyRaftMessage(direction: Direction): PeerMessage[] {
  return keysOf(raftBodies).map((type) => {
    const message = { type, ...direction, term: term(), ...raftBodies[type]() } as Message;
    return { type: "raft", message };
  });
}

function everyRequest(): PeerMessage[] {
  return [
    ...keysOf(changes).map((type): PeerMessage => {
      const change = { type, ...changes[type]() } as MembershipChange;
      return {
        type: "adminRequest",
        requestId: count(),
        request: { type: "changeMembership", change },
      };
    }),
    {
      type: "adminRequest",
      requestId: count(),
      request: { type: "transferLeadership", target: pick(null, nodeId()) },
    },
  ];
}

type Rest = Exclude<PeerMessage["type"], "raft" | "adminRequest">;
const others: { readonly [Type in Rest]: () => PeerMessage } = {
  announcement: () => ({
    type: "announcement",
    announcement: {
      featureVersion: random(2 ** 32),
      activeKey: pick(null, { id: text(), fingerprint: text() }),
      olderKeys: pick([], [text(), text()]),
    },
  }),
  forward: () => ({
    type: "forward",
    origin: count(),
    term: term(),
    proposals: list((at) =>
      make<ForwardedProposal>({ sequence: () => at, data: bytes, expiresAtMs: count }),
    ),
  }),
  forwardRejected: () => ({
    type: "forwardRejected",
    origin: count(),
    term: term(),
    sequences: list(() => random(2 ** 32)),
    reason: reason(),
  }),
  leaderClock: () => ({ type: "leaderClock", term: term(), leaderMs: count() }),
  hashRequest: () => ({ type: "hashRequest", index: index() }),
  hashReport: () => ({
    type: "hashReport",
    index: index(),
    report: { hash: random(2 ** 32), isCopy: random(2) === 1 },
  }),
  lineage: () => ({
    type: "lineage",
    kind: pick("periodic", "request", "response"),
    report: {
      commitIndex: count(),
      commitTerm: count(),
      epochs: list(() => ({
        ...{ term: count(), id: count(), firstIndex: count() },
        ...{ startedAtMs: count(), previousTerm: count() },
      })),
      rollback: pick(null, { reason: text(), epochId: pick(null, count()) }),
    },
  }),
  leaseRequest: () => ({
    type: "leaseRequest",
    requestId: count(),
    queries: list(() => ({
      lease: BigInt(count()) << 11n,
      renews: flag(),
      ...(flag() && { grantedAt: count() }),
    })),
    ...(flag() && { term: term() }),
  }),
  leaseResponse: () => ({
    type: "leaseResponse",
    requestId: count(),
    remainingMs: pick(null, list(count)),
  }),
  adminResponse: () => ({
    type: "adminResponse",
    requestId: count(),
    outcome: pick(
      { type: "done", index: index() },
      { type: "rejected", reason: reason(), detail: text() },
    ),
  }),
};

/** Returns one random peer message of every type. */
export function randomMessages(direction: Direction): readonly PeerMessage[] {
  return [
    ...everyRaftMessage(direction),
    ...everyRequest(),
    ...keysOf(others).map((type) => others[type]()),
  ];
}

export function randomSnapshotBegin(): SnapshotBegin {
  return { term: term(), metadata: snapshot() };
}
