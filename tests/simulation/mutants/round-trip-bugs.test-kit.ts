/** Bugs in the shortcuts that save round trips. */
import type { Mutant } from "./mutant.test-kit.ts";

const seenIn = "ADR 23";
const CORE = {
  suite: "unit",
  files: ["node/src/raft/replication/follower-commit.test.ts"],
} as const;
const SERVICE = { suite: "unit", files: ["tests/simulation/service/round-trips.test.ts"] } as const;
const file = "raft/replication/follower-commit.ts";

export const roundTripBugs: readonly Mutant[] = [
  {
    bug: "a read index doesn't cover what followers may have committed",
    seenIn,
    edits: [
      {
        file,
        find: "if (announcedIndex > index) index = announcedIndex;",
        replace: "void announcedIndex;",
      },
    ],
    caughtBy: {
      ...CORE,
      test: "a read covers an entry that only a follower knows to be committed",
    },
  },
  {
    bug: "a follower commits an earlier term's entry by counting",
    seenIn,
    edits: [{ file, find: " && log.term(index) === announced.term", replace: "" }],
    caughtBy: { ...CORE, test: "a follower doesn't commit an earlier term's entry by counting" },
  },
  {
    bug: "a follower commits by itself during a membership change",
    seenIn,
    edits: [{ file, find: "configurations.index > node.commitIndex", replace: "false" }],
    caughtBy: { ...CORE, test: "a follower doesn't commit by itself during a membership change" },
  },
  {
    bug: "a follower commits by itself among five voters",
    seenIn,
    edits: [{ file, find: "VOTERS_MAX = 3", replace: "VOTERS_MAX = 5" }],
    caughtBy: {
      ...CORE,
      test: "only a voter that is a majority with the leader commits by itself",
    },
  },
  {
    bug: "a learner commits by itself",
    seenIn,
    edits: [{ file, find: " && voters.includes(peer.id)", replace: "" }],
    caughtBy: {
      ...CORE,
      test: "only a voter that is a majority with the leader commits by itself",
    },
  },
  {
    bug: "a leader announces entries that aren't durable",
    seenIn,
    edits: [{ file, find: "? log.persistedIndex", replace: "? log.lastIndex" }],
    caughtBy: {
      ...CORE,
      test: "a follower commits only what is durable on both the leader and itself",
    },
  },
  {
    bug: "a follower commits entries that aren't durable",
    seenIn,
    edits: [{ file, find: "index, log.persistedIndex", replace: "index, log.lastIndex" }],
    caughtBy: {
      ...CORE,
      test: "a follower commits only what is durable on both the leader and itself",
    },
  },
  {
    bug: "the commit index waits for a follower's disk",
    seenIn,
    edits: [
      {
        file: "raft/replication/leader.ts",
        find: "peer.matchIndex >= commitIndex",
        replace: "true",
      },
    ],
    caughtBy: { ...CORE, test: "a follower with a slow disk still gets the commit index" },
  },
  {
    bug: "the commit index waits for the leader's disk",
    seenIn,
    edits: [
      { file: "raft/replication/leader.ts", find: "commitIndex > durableSent || ", replace: "" },
    ],
    caughtBy: { ...CORE, test: "a leader with a slow disk commits through both followers" },
  },
  {
    bug: "a response confirms the read rounds after it",
    seenIn,
    edits: [
      { file: "raft/read-only.ts", find: "asked.splice(0, count)", replace: "asked.splice(0)" },
    ],
    caughtBy: {
      ...CORE,
      test: "a member has a bounded number of read rounds in flight, and confirms none early",
    },
  },
  {
    bug: "a request of another term confirms a leader",
    seenIn,
    edits: [{ file: "raft/read-only.ts", find: " || term !== node.currentTerm", replace: "" }],
    caughtBy: {
      ...CORE,
      test: "a follower's request confirms its leader only in the leader's term",
    },
  },
  {
    bug: "a lease stays confined with a foreign key",
    seenIn,
    edits: [{ file: "kv/apply/lease.ts", find: "{ isConfined: false }", replace: "{}" }],
    caughtBy: {
      ...SERVICE,
      test: "a foreign key forbids a lease's use before the follower has applied it",
    },
  },
  {
    bug: "a leader ignores a renewal's guard",
    seenIn,
    edits: [
      { file: "replica/leases/lessor.ts", find: "grantedAt !== undefined &&", replace: "false &&" },
    ],
    caughtBy: {
      ...SERVICE,
      test: "a foreign key forbids a lease's use before the follower has applied it",
    },
  },
];
