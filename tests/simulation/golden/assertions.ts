/**
 * The assertions of the golden scripts. They state each scenario's expected result, so that
 * re-recording the outputs can't accept a wrong one.
 */
import assert from "node:assert/strict";
import { toLogIndex } from "../../../node/src/raft/index.ts";
import type { TestCluster } from "../../../node/testing/raft/test-cluster.ts";
import {
  formatConfiguration,
  formatEntries,
  formatMessage,
} from "../../../node/testing/raft/test-format.ts";

type Assertion = (cluster: TestCluster, words: readonly string[]) => void;

/**
 * Checks a script line `assert [not] name …`.
 * @throws AssertionError if it doesn't hold
 */
export function checkAssertion(cluster: TestCluster, words: readonly string[]): void {
  if (words[0] === "not") {
    const fails = (): void => checkAssertion(cluster, words.slice(1));
    assert.throws(fails, assert.AssertionError, `${words.slice(1).join(" ")} holds`);
    return;
  }
  const [name = "", ...parameters] = words;
  const assertion = assertions[name];
  if (assertion === undefined) throw new Error(`there is no assertion ${name}`);
  assertion(cluster, parameters);
}

/** Builds an assertion that must hold for each node in a list of IDs such as `1,2,3`. */
function forEach(
  check: (cluster: TestCluster, id: number, words: readonly string[]) => void,
): Assertion {
  return (cluster, [ids = "", ...words]) => {
    for (const id of ids.split(",")) check(cluster, Number(id), words);
  };
}

function numberOrNull(text: string | undefined): number | null {
  return text === "none" ? null : Number(text);
}

const assertions: Readonly<Record<string, Assertion>> = {
  /** `role 1 leader`: node 1 is the leader. */
  role: forEach((cluster, id, [role]) => assert.equal(cluster.status(id).role, role)),
  /** `term 1,2 3`: nodes 1 and 2 are in term 3. */
  term: forEach((cluster, id, [term]) => assert.equal(cluster.status(id).term, Number(term))),
  /** `vote 1 2`: node 1 voted for node 2. `vote 1 none`: it hasn't voted. */
  vote: forEach((cluster, id, [vote]) =>
    assert.equal(cluster.status(id).votedFor, numberOrNull(vote)),
  ),
  /** `leader 1,2,3 1`: these nodes see node 1 as the leader. `leader 2 none`: node 2 sees none. */
  leader: forEach((cluster, id, [leader]) =>
    assert.equal(cluster.status(id).leader, numberOrNull(leader)),
  ),
  /** `commit 1,2 7`: nodes 1 and 2 have the commit index 7. */
  commit: forEach((cluster, id, [index]) =>
    assert.equal(cluster.status(id).commitIndex, Number(index)),
  ),
  /** `last 1 7`: node 1's log ends at index 7. */
  last: forEach((cluster, id, [index]) =>
    assert.equal(cluster.status(id).lastIndex, Number(index)),
  ),
  /** `persisted 1 7`: node 1's Raft core considers its log durable up to index 7. */
  persisted: forEach((cluster, id, [index]) =>
    assert.equal(cluster.status(id).persistedIndex, Number(index)),
  ),
  /** `log-term 1 7 3`: node 1's entry at index 7 has term 3. */
  "log-term": forEach((cluster, id, [index, term]) =>
    assert.equal(cluster.raft(id).term(toLogIndex(Number(index))), Number(term)),
  ),
  /** `applied 1,2 x y`: nodes 1 and 2 applied exactly x and then y. `applied 1` means none. */
  applied: forEach((cluster, id, texts) =>
    assert.deepEqual(cluster.node(id).disk.applied.commands, texts),
  ),
  /** `configuration 1,2 voters=(1 2) learners=(3)`: nodes 1 and 2 have this membership. */
  configuration: forEach((cluster, id, words) =>
    assert.equal(formatConfiguration(cluster.status(id).configuration), words.join(" ")),
  ),
  /** `progress 1 2 replicate 7`: leader 1 sees node 2 in that state, with that match index. */
  progress: (cluster, [id, peer, state, match]) => {
    const found = cluster.status(Number(id)).progress.find((one) => one.id === Number(peer));
    assert.equal(found?.state, state);
    if (match !== undefined) assert.equal(found?.matchIndex, Number(match));
  },
  /** `same-logs 1,2,3`: these nodes have equal logs on disk. */
  "same-logs": (cluster, [ids = ""]) => {
    const [first, ...rest] = ids.split(",").map((id) => cluster.node(Number(id)).disk);
    for (const disk of rest) {
      const from = Math.max(disk.compacted.index, first?.compacted.index ?? 0);
      const tail = (entries: typeof disk.entries): string =>
        formatEntries(entries.filter((entry) => entry.index > from));
      assert.equal(tail(disk.entries), tail(first?.entries ?? []));
    }
  },
  /** `outcome 3 rejected changePending`: the outcome of request 3 starts with these words. */
  outcome: (cluster, [request, ...words]) => {
    const texts = cluster.outcomes.filter(({ id }) => id === Number(request));
    const wanted = words.join(" ");
    assert.ok(
      texts.some(({ text }) => text.startsWith(wanted)),
      `request ${request} came to: ${texts.map(({ text }) => text).join("; ") || "nothing"}`,
    );
  },
  /** `sent 1->2 timeoutNow`: at least one such message was ever sent */
  sent: (cluster, words) => assert.ok(countSent(cluster, words) > 0, `never ${words.join(" ")}`),
  /** `sent-times 3 1->2 appendEntries`: exactly 3 such messages were sent. */
  "sent-times": (cluster, [count, ...words]) =>
    assert.equal(countSent(cluster, words), Number(count)),
  /** `in-flight 2 1->2`: 2 packets are in flight from node 1 to node 2. */
  "in-flight": (cluster, [count, link]) => {
    const found = cluster.packets.filter((packet) => cluster.linkOf(packet) === link);
    assert.equal(found.length, Number(count));
  },
};

/** Counts the sent messages whose description starts with the link and has all other words. */
function countSent(cluster: TestCluster, words: readonly string[]): number {
  const [link = "", ...rest] = words;
  const lines = cluster.sent.map((message) => formatMessage(message).split(" "));
  return lines.filter(
    (line) => (link === "*" || line[0] === link) && rest.every((word) => line.includes(word)),
  ).length;
}
