import assert from "node:assert/strict";
import { test } from "node:test";
import { at, node, noKeys, summaryAt } from "../../../testing/replica/replica.ts";
import {
  type ClusterSettings,
  type Command,
  FEATURE_VERSION,
  neededFeatureVersion,
  type SealingKey,
  toRevision,
} from "../../kv/index.ts";
import type { RaftStatus } from "../../raft/index.ts";
import type { Announcement, PeerMessage, PendingChange } from "../ports.ts";
import { SettingsAgreement } from "./agreement.ts";

const INTERVAL_MS = 500;
const [k1, k2] = ["k1", "k2"].map((id): SealingKey => ({ id, fingerprint: id }));
assert.ok(k1 !== undefined && k2 !== undefined);

function withKey(activeKey: SealingKey): Announcement {
  return {
    featureVersion: FEATURE_VERSION,
    activeKey,
    olderKeys: [],
  };
}

/** A fake environment for node 1 of three, which records what the node sends and proposes. */
class World {
  settings: ClusterSettings = { featureVersion: FEATURE_VERSION, sealingKey: k1 ?? null };
  leader = 1;
  active = k1 ?? null;
  nowMs = 0;
  readonly sent: (readonly [number, PeerMessage])[] = [];
  readonly proposed: Command[] = [];
  readonly reported: (readonly PendingChange[])[] = [];
  readonly used: string[] = [];
  readonly agreement = new SettingsAgreement({
    keys: {
      ...noKeys,
      active: () => this.active,
      use: ({ id }) => this.used.push(id),
    },
    intervalMs: INTERVAL_MS,
    status: () => this.#status(),
    state: () => ({ ...summaryAt(9), settings: this.settings }),
    send: (to, message) => this.sent.push([to, message]),
    propose: (command) => {
      this.proposed.push(command);
      return Promise.resolve();
    },
    pendingChanged: (pending) => this.reported.push(pending),
  });

  async tick(): Promise<void> {
    this.nowMs += INTERVAL_MS;
    this.agreement.tick(this.nowMs);
    await undefined;
  }

  #status(): RaftStatus {
    const members = [1, 2, 3].map((id) => ({ id: node(id), name: `n${id}`, role: "voter" }));
    const role = this.leader === 1 ? "leader" : "follower";
    const configuration = { members };
    const status = { id: node(1), role, term: 4, leader: node(this.leader), configuration };
    return { ...status, configurationIndex: at(7) } as unknown as RaftStatus;
  }
}

test("a follower announces its capabilities repeatedly, and to a new leader at once", async () => {
  const world = new World();
  world.leader = 2;
  await world.tick();
  await world.tick();
  world.leader = 3;
  world.agreement.tick(world.nowMs + 1);
  const message = { type: "announcement", announcement: withKey(k1) };
  assert.deepEqual(world.sent, [
    [2, message],
    [2, message],
    [3, message],
  ]);
});

test("a new encryption key is proposed once every member has it, and is pending until then", async () => {
  const world = new World();
  world.active = k2;
  world.agreement.receive(node(2), withKey(k2));
  world.agreement.receive(node(3), withKey(k1));
  await world.tick();
  await world.tick();
  assert.deepEqual(world.proposed, []);
  const pending = { change: "sealingKey", to: "k2", awaited: ["n3"] } as const;
  assert.deepEqual(world.reported, [[pending]], "reported once");
  assert.deepEqual(world.agreement.pending, [pending]);
  world.agreement.receive(node(3), withKey(k2));
  await world.tick();
  const settings = { featureVersion: FEATURE_VERSION, sealingKey: k2 };
  assert.deepEqual(world.proposed, [{ type: "changeSettings", settings, configurationIndex: 7 }]);
  assert.deepEqual(world.reported.at(-1), []);
});

test("a lagging member announces that it still needs the encryption key of its applied state", async () => {
  const world = new World();
  world.leader = 2;
  world.active = k2;
  await world.tick();
  const announcement = { ...withKey(k2), olderKeys: ["k1"] };
  assert.deepEqual(world.sent, [[2, { type: "announcement", announcement }]]);
});

test("a command is rejected until the cluster has the feature version that it needs", () => {
  const world = new World();
  const command: Command = { type: "compact", revision: toRevision(1) };
  const needed = neededFeatureVersion(command);
  world.settings = { ...world.settings, featureVersion: needed - 1 };
  assert.equal(world.agreement.rejection(command)?.code, "UPGRADE_PENDING");
  world.settings = { ...world.settings, featureVersion: needed };
  assert.equal(world.agreement.rejection(command), null);
});

test("a member that was disconnected must announce its capabilities again", async () => {
  const world = new World();
  world.active = k2;
  for (const id of [2, 3]) world.agreement.receive(node(id), withKey(k2));
  world.agreement.forget(node(2));
  await world.tick();
  assert.deepEqual(world.proposed, []);
  assert.deepEqual(world.agreement.pending[0]?.awaited, ["n2"]);
});

test("a node switches to the cluster's encryption key once, as soon as the change is applied", () => {
  const world = new World();
  assert.deepEqual(world.used, ["k1"], "what was recovered");
  world.settings = { ...world.settings, sealingKey: k2 };
  for (let n = 0; n < 2; n += 1) {
    world.agreement.follow({ ...summaryAt(9), settings: world.settings });
  }
  assert.deepEqual(world.used, ["k1", "k2"]);
});
