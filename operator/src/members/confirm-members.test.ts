import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import type { ClusterMember, ClusterStatus } from "@kvcluster/protocol";
import type { KVCluster } from "../model/index.ts";
import { confirmMembers } from "./confirm-members.ts";

const resource = { metadata: { name: "demo" }, status: { clusterId: "c1" } } as KVCluster;

function memberOf(id: number, role: "voter" | "learner" = "voter"): ClusterMember {
  return {
    id,
    incarnation: id.toString(16).padStart(32, "0"),
    name: `demo-${id}`,
    role,
    peerAddress: "",
    clientAddress: "",
  };
}

interface Reported {
  readonly id: number;
  readonly members: readonly ClusterMember[];
  readonly term?: number;
  readonly leads?: boolean;
  readonly clusterId?: string;
  readonly reads?: boolean;
  /** The cluster status that the fake node reports once it has served a linearizable read. */
  readonly after?: Reported;
}

function statusOf({
  id,
  members,
  term = 5,
  leads = false,
  clusterId = "c1",
}: Reported): ClusterStatus {
  return {
    clusterId,
    node: {
      id,
      name: `demo-${id}`,
      role: leads ? "leader" : "follower",
      term,
      appliedIndex: 9,
      commitIndex: 9,
      lastTerm: 1,
      lastIndex: 9,
      revision: 9,
    },
    leader: null,
    members,
  };
}

type Client = Pick<KVStoreClient, "cluster">;

function confirm(...reported: readonly (Reported | null)[]): Promise<ReadonlySet<string>> {
  const clients = reported.map((one, index) => [`pod-${index}`, clientThat(one)] as const);
  return confirmMembers(resource, new Map(clients));
}

function clientThat(reported: Reported | null): Client {
  let now = reported;
  return {
    cluster: async (options) => {
      if (options?.linearizable === true) {
        now = reported?.after ?? reported;
        if (reported?.reads === false)
          throw Object.assign(new Error("deposed"), { code: "NO_LEADER" });
      }
      if (now === null) throw new Error("silent");
      return statusOf(now);
    },
  };
}

const three = [memberOf(1), memberOf(2), memberOf(3)];
const two = [memberOf(1), memberOf(2)];

test("the member list is confirmed if the leader and a majority agree on it", async () => {
  const names = await confirm(
    { id: 1, members: three, leads: true },
    { id: 2, members: three },
    null,
  );
  assert.deepEqual([...names], ["demo-1", "demo-2", "demo-3"]);
});

test("a removal that only the leader has appended isn't confirmed, because it may roll back", async () => {
  const appended = confirm({ id: 1, members: two, leads: true }, { id: 2, members: three }, null);
  await assert.rejects(appended, { code: "UNPROVEN" });
});

test("if several nodes claim to be leader, the one with the highest term is used", async () => {
  const names = await confirm(
    { id: 1, members: two, leads: true, term: 4, reads: false },
    { id: 2, members: three, leads: true, term: 5 },
    { id: 3, members: three },
  );
  assert.ok(names.has("demo-3"));
});

test("members aren't confirmed by a leader that can't serve a linearizable read", async () => {
  const deposed = confirm(
    { id: 1, members: two, leads: true, reads: false },
    { id: 2, members: two },
  );
  await assert.rejects(deposed, { code: "NO_LEADER" });
});

test("members aren't confirmed by a deposed leader that forwarded the read to its successor", async () => {
  for (const after of [
    { id: 1, members: two },
    { id: 1, members: two, leads: true, term: 6 },
    { id: 1, members: three, leads: true },
  ]) {
    const deposed = confirm({ id: 1, members: two, leads: true, after }, { id: 2, members: two });
    await assert.rejects(deposed, { code: "UNPROVEN" });
  }
});

test("learners and non-members don't count toward the confirming majority", async () => {
  const members = [...two, memberOf(4, "learner")];
  const withLearner = confirm({ id: 1, members, leads: true }, null, { id: 4, members });
  await assert.rejects(withLearner, { code: "UNPROVEN" });
  const unmanagedObject = confirm(
    { id: 1, members: two, leads: true },
    { id: 2, members: two, clusterId: "c2" },
  );
  await assert.rejects(unmanagedObject, { code: "UNPROVEN" });
});

test("confirming members fails without a leader, or with the leader of another cluster", async () => {
  await assert.rejects(confirm({ id: 1, members: three }), { code: "NO_LEADER" });
  const foreign = { members: three, clusterId: "c2" };
  const other = confirm({ id: 1, leads: true, ...foreign }, { id: 2, ...foreign });
  await assert.rejects(other, { code: "FOREIGN_CLUSTER" });
});
