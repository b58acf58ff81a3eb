/** Historic bugs of membership changes. */
import { byGolden, byUnit, type Edit, type Mutant } from "./mutant.test-kit.ts";

const CHURN = { votersWanted: 3, machines: 5, churnEveryUs: 200_000 } as const;

const byRandomRuns = byUnit(
  "node/src/raft/random-run.test.ts",
  "random runs keep every safety property, and every healthy majority makes progress",
);

/** Code edits that plant a bug: a removed voter still votes and campaigns with its whole log. */
const wholeLog: readonly Edit[] = [
  {
    file: "raft/election/vote.ts",
    find: "  if (withoutVoteSince === null) {\n",
    replace: "  if (configurations.index >= 0) {\n",
  },
  {
    file: "raft/election/vote.ts",
    find: "  if (!configurations.losesVote(id, commitIndex)) return;\n",
    replace: "  if (configurations.index >= 0) return;\n",
  },
];

export const membershipBugs: readonly Mutant[] = [
  {
    bug: "a node campaigns with a committed membership change that it has not applied",
    seenIn: "etcd #7280",
    edits: [
      {
        file: "raft/election/campaign.ts",
        find: "  if (configurations.hasChangeIn(lastApplied, commitIndex)) return false;\n",
        replace: "",
      },
    ],
    caughtBy: byGolden("campaign waits for an unapplied change of the members"),
  },
  {
    bug: "a change of the members before an entry of the term is committed",
    seenIn: "Ongaro, raft-dev 2015",
    edits: [
      {
        file: "raft/confchange/confchange.ts",
        find: "  if (!hasCommittedInTerm(node, leadership)) {",
        replace: "  if (!hasCommittedInTerm(node, leadership) && node.ticks < 0) {",
      },
    ],
    caughtBy: byGolden("changes one at a time and not before the first commit"),
  },
  {
    bug: "a second change while one is not committed",
    seenIn: "thesis §4.1",
    edits: [
      {
        file: "raft/confchange/confchange.ts",
        find: "  if (node.configurations.index > node.commitIndex) {",
        replace: "  if (node.configurations.index < 0) {",
      },
    ],
    caughtBy: byGolden("changes one at a time and not before the first commit"),
  },
  {
    bug: "a truncation leaves an uncommitted configuration in force",
    seenIn: "thesis §4.1",
    edits: [
      {
        file: "raft/replication/follower.ts",
        find: "  node.configurations.truncateFrom(entry.index);\n",
        replace: "",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: [
        "no crash without a cause",
        "members by the log",
        "commit what a majority holds durably",
      ],
      scenario: { ...CHURN, faults: ["isolate", "split"], faultEveryUs: 200_000 },
      seedsMax: 60,
    },
  },
  {
    bug: "an uncommitted change of the members is forgotten over a restart",
    seenIn: "thesis §4.1",
    edits: [
      {
        file: "storage/recovery.ts",
        find: "configurationEntries: log.configurationsAfter(appliedIndex),",
        replace: "configurationEntries: [],",
      },
    ],
    caughtBy: {
      suite: "simulation",
      // The check "progress" may detect this bug too, as it can keep a new cluster from forming.
      properties: ["progress", "members by the log", "commit what a majority holds durably"],
      scenario: { ...CHURN, faults: ["crash", "crashAll"], faultEveryUs: 200_000 },
      seedsMax: 30,
    },
  },
  {
    bug: "learners and removed members count for a commit",
    seenIn: "thesis §4.2.1",
    edits: [
      {
        file: "raft/replication/leader.ts",
        find:
          "  const index = quorumIndex(node.configurations.voters, (id) => " +
          "durableOn(node, leadership, id));\n",
        replace:
          "  const durable = (id: NodeId): LogIndex => durableOn(node, leadership, id);\n" +
          "  const { voters } = node.configurations;\n" +
          "  const all = [...new Set([...voters, ...leadership.peers.keys()])];\n" +
          "  const [one, other] = [voters, all].map((ids) =>\n" +
          "    quorumIndex(ids, durable),\n  ) as [LogIndex, LogIndex];\n" +
          "  const index = one > other ? one : other;\n",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["commit what a majority holds durably"],
      scenario: {
        votersWanted: 3,
        machines: 5,
        churnEveryUs: 200_000,
        faults: ["crash", "isolate"],
        faultEveryUs: 200_000,
      },
      seedsMax: 60,
    },
  },
  {
    bug: "learners vote and campaign",
    seenIn: "thesis §4.2.1",
    edits: [
      {
        file: "raft/confchange/history.ts",
        find: 'configuration.members.filter((member) => member.role === "voter").map(',
        replace: "configuration.members.map(",
      },
    ],
    caughtBy: byGolden("automatic promotion"),
  },
  {
    bug: "a node outside of the configuration campaigns",
    seenIn: "thesis §4.2.3",
    edits: [
      {
        file: "raft/election/campaign.ts",
        find:
          "  return configurations.isVoter(node.id) || " +
          "configurations.losesVote(node.id, commitIndex);",
        replace: "  return configurations.voters.length > 0;",
      },
    ],
    caughtBy: byGolden("remove a follower"),
  },
  {
    bug: "a removed leader goes on leading",
    seenIn: "thesis §4.2.2",
    edits: [
      {
        file: "raft/confchange/confchange.ts",
        find:
          "  if (configurations.isVoter(node.id) || " +
          "configurations.index > node.commitIndex) return;",
        replace: "  if (configurations.index >= 0) return;",
      },
    ],
    caughtBy: byGolden("remove the leader"),
  },
  {
    bug: "a change is taken that leaves no live majority of voters",
    seenIn: "etcd, strict reconfiguration check",
    edits: [
      {
        file: "raft/confchange/confchange.ts",
        find: "  if (changesVoters(change) && !hasQuorum(",
        replace: "  if (voters.length === 0 && !hasQuorum(",
      },
    ],
    caughtBy: byGolden("invalid changes are rejected"),
  },
  {
    bug: "a message for a wiped node's former self is handled",
    seenIn: "openraft FAQ",
    edits: [
      {
        file: "raft/message-checks.ts",
        find: "  if (message.to !== node.id || message.from === node.id) return false;\n",
        replace: "",
      },
    ],
    caughtBy: byGolden("removed and wiped node that comes back"),
  },
  {
    bug: "a wiped node comes back under its old id",
    seenIn: "openraft FAQ",
    edits: [],
    caughtBy: {
      suite: "simulation",
      properties: ["what is durable stays", "one vote per term", "term and vote survive"],
      scenario: {
        votersWanted: 5,
        machines: 5,
        churnEveryUs: 0,
        faults: ["loseVolume"],
        wipedKeepTheirId: true,
      },
      seedsMax: 10,
    },
  },
  {
    bug: "a removed voter that has the change early blocks those who remain",
    seenIn: "this repository",
    edits: [
      ...wholeLog,
      {
        file: "raft/replication/leader.ts",
        find: "  return isHeldBack ? indexBefore(configurations.index) : log.lastIndex;\n",
        replace: "  return log.lastIndex;\n",
      },
    ],
    caughtBy: byRandomRuns,
  },
  {
    bug: "the leader of a pair removes itself, and never campaigns after a power cut",
    seenIn: "this repository",
    edits: [
      ...wholeLog,
      {
        file: "raft/election/campaign.ts",
        find:
          "  return configurations.isVoter(node.id) || " +
          "configurations.losesVote(node.id, commitIndex);",
        replace: "  return configurations.isVoter(node.id);",
      },
    ],
    caughtBy: byRandomRuns,
  },
  {
    bug: "a leader that removed itself blocks those who remain",
    seenIn: "this repository",
    edits: wholeLog,
    caughtBy: byRandomRuns,
  },
];
