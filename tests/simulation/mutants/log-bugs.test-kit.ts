/** Historic bugs of the log, of commit and of linearizable reads. */
import { calmConditions } from "../simulator/scenario.test-kit.ts";
import { byGolden, byPaper, FIVE, type Mutant, ROUGH, THREE } from "./mutant.test-kit.ts";

const STALE_READS = ["linearizable reads", "responses follow real time"] as const;
/**
 * A scenario with drifting clocks, which break lease-based reads: an isolated leader keeps assuming
 * that it leads for a long time, while busy clients read from it.
 */
const APART = {
  ...THREE,
  clients: 8,
  thinkUs: 2_000,
  keys: 3,
  faults: ["isolate"],
  faultEveryUs: 600_000,
  churnEveryUs: 0,
  transferEveryUs: 0,
  diskUs: 100,
  clockSkew: 0.8,
  conditions: { ...calmConditions, latencyUs: 200 },
} as const;

export const logBugs: readonly Mutant[] = [
  {
    bug: "a read is served before the first commit of the term",
    seenIn: "etcd #7331",
    edits: [
      {
        file: "raft/read-only.ts",
        find: "  if (!hasCommittedInTerm(node, leadership)) return;\n",
        replace: "",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: STALE_READS,
      scenario: { ...THREE, faults: ["crash", "isolate"] },
      seedsMax: 40,
    },
  },
  {
    bug: "a leader serves reads without asking a quorum",
    seenIn: "thesis §6.4; by a lease, TiKV #1593",
    edits: [
      {
        file: "raft/read-only.ts",
        find: "  if (!hasQuorum(node.configurations.voters, hasConfirmed)) return;\n",
        replace: "  if (!hasConfirmed(node.id)) return;\n",
      },
    ],
    caughtBy: { suite: "simulation", properties: STALE_READS, scenario: APART, seedsMax: 20 },
  },
  {
    bug: "a follower's request confirms its leader, although the two are no majority",
    seenIn: "thesis §6.4",
    edits: [
      {
        file: "raft/read-only.ts",
        find: "(id) => id === node.id || id === from);\n",
        replace: "() => from !== node.id);\n",
      },
    ],
    caughtBy: byGolden("read index of a follower at a deposed leader"),
  },
  {
    bug: "a late response to an earlier round confirms a read",
    seenIn: "etcd #20418, raft #397",
    edits: [
      {
        file: "raft/read-only.ts",
        find: " && message.readSequence > peer.readSequence) {\n    peer.readSequence = message.",
        replace: ") {\n    peer.readSequence = node.",
      },
    ],
    caughtBy: byGolden("read index across a leader change"),
  },
  {
    bug: "a read is served before the node has applied its read index",
    seenIn: "thesis §6.4",
    edits: [
      {
        file: "replica/requests/read-barriers.ts",
        find: "!isReached(granted, position)",
        replace: "false",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: STALE_READS,
      scenario: { ...THREE, faults: [] },
      seedsMax: 5,
    },
  },
  {
    bug: "an entry of an older term is committed by counting",
    seenIn: "Raft Figure 8",
    edits: [
      {
        file: "raft/replication/leader.ts",
        find: " || node.log.term(index) !== node.currentTerm) return;",
        replace: ") return;",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["commit by counting only one's own term", "state machine safety"],
      scenario: { ...FIVE, faults: ["crash", "isolate", "split"] },
      seedsMax: 40,
    },
  },
  {
    bug: "a follower commits beyond what the leader's message showed to agree",
    seenIn: "Raft Figure 2, min(leaderCommit, last new entry)",
    edits: [
      {
        file: "raft/replication/follower.ts",
        find: "  commitTo(node, lowerIndex(message.leaderCommit, lastNew));",
        replace: "  commitTo(node, lowerIndex(message.leaderCommit, node.log.lastIndex));",
      },
    ],
    caughtBy: byPaper(
      "§5.3: a follower commits min(leaderCommit, last new entry), though its log is longer",
    ),
  },
  {
    bug: "a heartbeat commits beyond what the follower is known to hold",
    seenIn: "etcd-io/raft",
    edits: [
      {
        file: "raft/replication/heartbeat.ts",
        find: "  const leaderCommit = lowerIndex(peer.matchIndex, node.commitIndex);",
        replace: "  const leaderCommit = lowerIndex(node.commitIndex, node.commitIndex);",
      },
    ],
    caughtBy: {
      // No simulation can see it, because a follower checks the index too.
      suite: "unit",
      files: ["node/src/raft/raft.test.ts"],
      test: "heartbeats never carry a commit index beyond what the follower holds",
    },
  },
  {
    bug: "an empty probe carries a commit index, so it gets no response",
    seenIn: "this repository",
    edits: [
      {
        file: "raft/replication/leader.ts",
        find: "  const leaderCommit = isQuestion ? toLogIndex(0) : node.commitIndex;",
        replace: "  const leaderCommit = node.commitIndex;",
      },
    ],
    caughtBy: byGolden("lost acknowledgement is asked for"),
  },
  {
    bug: "a late append cuts entries that were acknowledged",
    seenIn: "openraft, async-raft",
    edits: [
      {
        file: "raft/replication/follower.ts",
        find: "      if (node.log.term(entry.index) === entry.term) continue;\n",
        replace: "",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: [
        "acknowledge only what is durable",
        "commit what a majority holds durably",
        "leader completeness",
        // An assertion in the Raft core fails: a leader's commit index is past the end of the log.
        "no crash without a cause",
      ],
      scenario: { ...THREE, faults: ["storm"], conditions: ROUGH },
      seedsMax: 10,
    },
  },
  {
    bug: "the end of an old write marks overwritten entries durable (append-ack ABA)",
    seenIn: "etcd-io/raft, asynchronous storage writes",
    edits: [
      {
        file: "raft/log/log.ts",
        find: "write.proves = lowerIndex(write.proves, last);",
        replace: "write.proves = lowerIndex(write.proves, write.index);",
      },
    ],
    caughtBy: byGolden("append ack aba race"),
  },
  {
    bug: "votes and acknowledgements leave before the write is durable",
    seenIn: "Raft §5.1, hashicorp/raft #661",
    edits: [
      {
        file: "replica/log-writer.ts",
        find: "    this.#inFlight.push({ write, startedAtMs, messages });",
        replace:
          "    this.#sendAll(messages);\n" +
          "    this.#inFlight.push({ write, startedAtMs, messages: [] });",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["vote only after the write", "acknowledge only what is durable"],
      scenario: { votersWanted: 3, machines: 3 },
      seedsMax: 5,
    },
  },
  {
    bug: "a single node acknowledges before its write is durable",
    seenIn: "etcd #14370",
    edits: [
      {
        file: "replica/log-writer.ts",
        find: "    this.#storage.append(write, () => this.#completed());",
        replace:
          "    this.#storage.append(write, () => this.#completed());\n" +
          "    this.#handlers.persisted(write);",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["commit what a majority holds durably"],
      scenario: {},
      seedsMax: 5,
    },
  },
];
