/** The audit log of a replica whose writes outlast their deadlines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { VirtualCluster } from "../../bench/scale/virtual-cluster.ts";
import type { Command } from "../../node/src/kv/index.ts";
import { KeySet } from "../../node/src/kv/index.ts";
import { realRuntime } from "../../node/src/runtime/index.ts";
import { RequestAudit } from "../../node/src/service/audit.ts";
import { Scheduler } from "../../node/src/service/index.ts";
import { ClientPort } from "../../node/src/service/replica/client-port.ts";
import { LocalReplica } from "../../node/src/service/replica/local-replica.ts";
import { actor, type Entry, entriesOf, makeAudit } from "../../node/testing/auth/audit-log.ts";
import { startTrio, WITHIN_US } from "./three-nodes.test-kit.ts";

const put = { type: "put", key: Buffer.from("a"), value: Buffer.from("1") } as const;
const plain: Command = { ...put, condition: { type: "none" } };

interface Writes {
  readonly at: number;
  readonly commands: readonly Command[];
  /** Called just after the commands are proposed, before any can reach another node. */
  readonly onSent?: () => void;
  readonly onTimedOut?: () => void;
}

/** Proposes commands that must all time out, and returns two audit entries for each. */
async function auditOf(
  trio: VirtualCluster,
  { at, commands, onSent, onTimedOut }: Writes,
): Promise<readonly Entry[]> {
  using audit = makeAudit();
  const log = await audit.open();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => log.close());
  const replica = trio.replica(at);
  const executor = { runtime: realRuntime, tasks: new Scheduler(realRuntime).reads };
  const local = new LocalReplica(replica, executor);
  const context = {
    identity: actor.identity,
    peer: { remoteAddress: actor.address },
    deadline: replica.deadline(30),
  };
  const setup = { audit: log, audited: new KeySet([]), runtime: realRuntime };
  const port = new ClientPort(local, context, {
    access: "write",
    audit: new RequestAudit(setup, context, []),
    isHidden: undefined,
  });
  const ends = commands.map((command) =>
    assert.rejects(port.propose(command), { code: "OUTCOME_UNKNOWN" }),
  );
  await trio.time.pass(100);
  onSent?.();
  await trio.time.runUntil(() => log.stats().entries === commands.length, WITHIN_US);
  await Promise.all(ends);
  onTimedOut?.();
  await trio.time.runUntil(() => log.stats().entries === 2 * commands.length, WITHIN_US);
  await log.close();
  return entriesOf(audit.text());
}

test("a write that commits after its request has timed out gets an audit entry with outcome OK and its revision", async () => {
  const trio = await startTrio();
  const at = await trio.elect();
  await trio.write(1);
  const before = trio.replica(at).status().state.revision;
  const followers = trio.living.filter((one) => one !== at);
  for (const follower of followers) trio.kill(follower, false);
  const transaction: Command = {
    type: "transaction",
    comparisons: [],
    success: [{ ...put, returnsPrevious: false }],
    failure: [{ ...put, key: Buffer.from("b"), returnsPrevious: false }],
    keysMax: 10,
    bytesMax: 10_000,
  };
  const long: Command = { ...plain, key: Buffer.alloc(4000, "k") };
  const onTimedOut = () => trio.restart(followers[0] ?? 0);
  const entries = await auditOf(trio, { at, commands: [plain, transaction, long], onTimedOut });
  const [unknown, late] = [entries.slice(0, 3), entries.slice(3)];
  assert.deepEqual(
    late.map(({ outcome, revision, keys, puts }) => [outcome, revision, keys ?? puts]),
    [
      ["OK", before + 1, ["a"]],
      ["OK", before + 2, ["a"]],
      ["OK", before + 3, undefined],
    ],
  );
  assert.deepEqual(
    late.map(({ resolves }) => resolves),
    unknown.map(({ id }) => id ?? "none"),
  );
  assert.deepEqual(unknown[2]?.["keys"], ["k".repeat(4000)]);
});

test("a write that was lost when the leader died is audited as OUTCOME_UNKNOWN, and later as NOT_APPLIED", async () => {
  const trio = await startTrio();
  const leader = await trio.elect();
  await trio.time.pass(200_000);
  const at = (leader + 1) % 3;
  const onSent = () => trio.kill(leader, false);
  const entries = await auditOf(trio, { at, commands: [plain], onSent });
  assert.deepEqual(
    entries.map(({ outcome }) => outcome),
    ["OUTCOME_UNKNOWN", "NOT_APPLIED"],
  );
});
