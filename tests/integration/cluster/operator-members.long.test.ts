/** Tests the operator's queries and requests to a store, against real nodes. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { generatePassword, passwordId } from "@kvcluster/client/password";
import { StoreMembers } from "../../../operator/src/members/index.ts";
import type {
  KVCluster,
  NodeView,
  ObservedPod,
  StoreAction,
} from "../../../operator/src/model/index.ts";
import { OPERATOR_NAME, type UserChange } from "../../../operator/src/model/index.ts";
import type { StoreAccess } from "../../../operator/src/reconcile/index.ts";
import { clusterWith } from "../../../operator/testing/model/desired.ts";
import { DEADLINE, TestCluster } from "../harness/cluster.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

type Responded = Extract<NodeView, { readonly type: "responded" }>;

function podOf({ name }: TestNode, ordinal: number): ObservedPod {
  return {
    name,
    ordinal,
    uid: `uid-${name}`,
    revision: "1",
    ip: "127.0.0.1",
    nodeName: "machine",
    phase: "Running",
    isReady: true,
    readySince: 0,
    deletingUntil: null,
    isStarted: true,
    isKubeletSilent: false,
    problem: null,
    image: "node",
  };
}

/** The operator's store client, with a cluster of local processes in place of pods. */
class Operator implements AsyncDisposable {
  readonly cluster = new TestCluster();
  readonly members: StoreMembers;
  secret: Uint8Array;
  resource: KVCluster = {
    ...clusterWith(),
    metadata: { ...clusterWith().metadata, name: "node" },
  };

  constructor() {
    this.secret = Buffer.from(readFileSync(this.cluster.secrets.tokenSecret, "utf8").trimEnd());
    this.members = new StoreMembers({
      endpointOf: ({ name }) => this.cluster.node(name).clientAddress,
      addressesOf: (_cluster, pod) => {
        const { peerAddress, clientAddress } = this.cluster.node(pod);
        return { peerAddress, clientAddress };
      },
    });
  }

  get pods(): readonly ObservedPod[] {
    return this.cluster.nodes.map(podOf);
  }

  async access(): Promise<StoreAccess> {
    const access = { pods: this.pods, secret: this.secret, caCerts: "" };
    return { ...access, nodes: await this.members.queryNodes(this.resource, access) };
  }

  async observe(name: string): Promise<NodeView> {
    const view = (await this.access()).nodes.find(({ pod }) => pod === name);
    assert.ok(view !== undefined);
    return view;
  }

  async queryNode(name: string): Promise<Responded> {
    const view = await this.observe(name);
    assert.ok(view.type === "responded", JSON.stringify(view));
    return view;
  }

  async do(action: StoreAction): Promise<void> {
    await this.members.execute(this.resource, action, await this.access());
  }

  async confirm(): Promise<string[]> {
    return [...(await this.members.confirmMembers(this.resource, await this.access()))].toSorted();
  }

  async isSettled(count: number): Promise<void> {
    await eventually(`${count} voters, all ready`, async () => {
      const { nodes } = await this.access();
      return nodes.every(
        (view) =>
          view.type === "responded" &&
          view.isReady &&
          view.status?.members.length === count &&
          view.status.members.every(({ role }) => role === "voter"),
      );
    });
  }

  /** Forms a cluster with the operator's own bootstrap and join actions. */
  async form(count: number): Promise<void> {
    while (this.cluster.nodes.length < count) await this.cluster.addProcess();
    for (const node of this.cluster.nodes) await this.cluster.responses(node);
    const [first, ...others] = this.cluster.nodes;
    const access = await this.access();
    const bootstrap = { type: "bootstrap", pod: first?.name ?? "" } as const;
    const result = await this.members.execute(this.resource, bootstrap, access);
    assert.ok(result.type === "bootstrapped");
    this.resource = { ...this.resource, status: { clusterId: result.clusterId } };
    for (const { name } of others) {
      await eventually(`${name} is added`, async () => {
        await this.do({ type: "addMember", pod: name, why: "wanted" });
        return true;
      });
    }
    await this.isSettled(count);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.members.close();
    await this.cluster.destroy();
  }
}

test(
  "the operator bootstraps and joins blank nodes, and reads their roles and version",
  DEADLINE,
  async () => {
    await using operator = new Operator();
    await operator.cluster.addProcess();
    await operator.cluster.responses(operator.cluster.node("node-1"));
    const blank = await operator.queryNode("node-1");
    assert.deepEqual([blank.phase, blank.isReady, blank.status], ["blank", false, null]);
    await operator.form(3);

    const { nodes } = await operator.access();
    assert.equal(nodes.length, 3);
    for (const view of nodes) {
      assert.ok(view.type === "responded");
      assert.equal(view.phase, "serving");
      assert.equal(view.status?.clusterId, operator.resource.status?.clusterId);
      assert.match(view.version ?? "", /^\d+\.\d+\.\d+/);
    }
    assert.deepEqual(await operator.confirm(), ["node-1", "node-2", "node-3"]);
    await assert.rejects(operator.do({ type: "bootstrap", pod: "node-1" }), {
      name: "MembersError",
      code: "ALREADY_BOOTSTRAPPED",
    });
  },
);

test(
  "a node that was added as a member but never joined does join when the operator retries adding it",
  DEADLINE,
  async () => {
    await using operator = new Operator();
    await operator.form(1);
    const newcomer = await operator.cluster.addProcess();
    await operator.cluster.responses(newcomer);
    const { name, peerAddress, clientAddress } = newcomer;
    const { incarnation, featureVersionSupported } = await operator.cluster.at(newcomer).status();
    const first = operator.cluster.at(operator.cluster.node("node-1"));
    await first.admin.addMember({
      incarnation,
      featureVersionSupported,
      name,
      peerAddress,
      clientAddress,
    });
    await operator.do({ type: "addMember", pod: name, why: "wanted" });
    await operator.isSettled(2);
  },
);

test(
  "the operator transfers leadership, removes a member, and confirms its removal",
  DEADLINE,
  async () => {
    await using operator = new Operator();
    await operator.form(3);
    const leader = await operator.cluster.leader();
    const [other, third] = operator.cluster.others(leader);
    assert.ok(other !== undefined && third !== undefined);
    await operator.do({ type: "transferLeadership", to: other.name, why: "test" });
    assert.equal((await operator.cluster.leader()).name, other.name);

    const view = await operator.queryNode(other.name);
    const id = view.status?.members.find(({ name }) => name === third.name)?.id ?? 0;
    const removal = {
      type: "removeMember",
      member: third.name,
      nodeId: id,
      why: "test",
      isReplacement: false,
    } as const;
    assert.ok((await operator.confirm()).includes(third.name));
    await operator.do({ type: "drainNode", pod: third.name, why: "test" });
    const { phase, isReady } = await operator.queryNode(third.name);
    assert.deepEqual([phase, isReady], ["draining", false]);
    assert.equal(
      await operator.cluster.at(third).get("none"),
      null,
      "it serves until it is removed",
    );
    await operator.do(removal);
    await eventually("the removal is confirmed", async () =>
      (await operator.confirm()).every((name) => name !== third.name),
    );
    await eventually("the node knows that it is none", async () => {
      const removed = await operator.queryNode(third.name);
      return removed.phase === "removed" && !removed.isReady;
    });
    await operator.do(removal);
  },
);

test("a member's addresses are changed to those of its pod", DEADLINE, async () => {
  await using operator = new Operator();
  await operator.form(1);
  const view = await operator.queryNode("node-1");
  const id = view.status?.node.id ?? 0;
  const port = operator.cluster.node("node-1").peerAddress.split(":")[1];
  const moved = new StoreMembers({
    endpointOf: () => operator.cluster.node("node-1").clientAddress,
    addressesOf: () => ({
      peerAddress: `localhost:${port}`,
      clientAddress: "http://elsewhere:5000",
    }),
  });
  await moved.execute(
    operator.resource,
    { type: "updateAddresses", member: "node-1", nodeId: id },
    await operator.access(),
  );
  await moved.close();
  const after = await operator.queryNode("node-1");
  assert.equal(after.status?.members[0]?.clientAddress, "http://elsewhere:5000");
});

test(
  "the operator distinguishes unreachable nodes, wrong nodes, and nodes that reject its token",
  DEADLINE,
  async () => {
    await using operator = new Operator();
    await operator.form(2);
    const [first, second] = operator.cluster.nodes;
    assert.ok(first !== undefined && second !== undefined);

    const misplaced = { ...podOf(first, 0), name: "node-9" };
    const lost = new StoreMembers({ endpointOf: () => first.clientAddress });
    const [view] = await lost.queryNodes(operator.resource, {
      ...{ pods: [misplaced], secret: operator.secret, caCerts: "" },
    });
    assert.deepEqual(view, {
      pod: "node-9",
      type: "unreachable",
      why: 'node "node-1" responds at its address',
    });
    await lost.close();

    const ours = operator.secret;
    operator.secret = randomBytes(32);
    const untrusted = await operator.queryNode("node-1");
    assert.deepEqual([untrusted.isReady, untrusted.status, untrusted.version], [true, null, null]);
    assert.deepEqual(untrusted.reasons, ["GET /v1/cluster: TOKEN_INVALID"]);
    operator.secret = ours;

    second.pause();
    const silent = await operator.observe("node-2");
    assert.equal(silent.type, "unreachable");
    await assert.rejects(operator.confirm(), { name: "MembersError" });
    second.resume();

    const foreign = { ...operator.resource, status: { clusterId: "0".repeat(32) } };
    await eventually("a store of another cluster proves nothing", async () => {
      const access = await operator.access();
      const rejected = await operator.members
        .confirmMembers(foreign, access)
        .catch((error) => error);
      return rejected.code === "FOREIGN_CLUSTER";
    });
  },
);

test(
  "the operator reuses connections, and closes them when their pod or cluster is deleted",
  DEADLINE,
  async () => {
    await using operator = new Operator();
    await operator.form(2);
    assert.equal(operator.members.connections, 2);
    await operator.access();
    assert.equal(operator.members.connections, 2);
    const [first] = operator.pods;
    assert.ok(first !== undefined);
    await operator.members.queryNodes(operator.resource, {
      ...(await operator.access()),
      pods: [first],
    });
    assert.equal(operator.members.connections, 1);
    operator.members.forget(operator.resource.metadata);
    assert.equal(operator.members.connections, 0);
  },
);

test(
  "the operator changes its own users, keeps their roles, and leaves others alone",
  DEADLINE,
  async () => {
    await using operator = new Operator();
    await operator.form(1);
    const { admin } = operator.cluster.client();
    const change = (...changes: UserChange[]) =>
      operator.do({ type: "updateUsers", managedBy: "kvcluster-operator", changes });
    const stored = async () => (await operator.queryNode("node-1")).users;
    const other = await admin.putUser("other", { roles: [] });
    const [old, fresh] = [(await generatePassword()).hash, (await generatePassword()).hash];
    await change({ type: "create", name: "app", user: { passwords: [old] } });
    await admin.putUser("app", { roles: ["root"], managedBy: OPERATOR_NAME });
    const user = { passwords: [fresh, old], namespace: "/app/" };
    await change(
      { type: "create", name: "other", user },
      { type: "update", name: "other", user },
      { type: "delete", name: "other" },
      { type: "update", name: "app", user },
    );
    const passwordIds = user.passwords.map(passwordId);
    assert.deepEqual(await stored(), [
      { name: "app", passwordIds, roles: ["root"], namespace: "/app/", managedBy: OPERATOR_NAME },
      other,
    ]);
    await change({ type: "delete", name: "app" }, { type: "delete", name: "app" });
    assert.deepEqual(await stored(), [other]);
  },
);
