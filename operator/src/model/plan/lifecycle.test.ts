/**
 * Simulates whole cluster lifecycles without random faults, and checks actions, Events and status.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { begin, condition, reasons, run, takeEvents } from "../../../testing/world/lifecycle.ts";

test("a new cluster is bootstrapped, grows to spec.replicas and reports its progress", () => {
  const life = begin();
  assert.equal(condition(life, "Available"), "True QuorumHealthy");
  assert.equal(condition(life, "Progressing"), "False AsSpecified");
  assert.equal(condition(life, "Degraded"), "False AsExpected");
  const { status } = life.world.cluster;
  assert.equal(status?.leader, "demo-0");
  assert.equal(status?.ready, "3/3");
  assert.equal(status?.clusterId, life.world.store.clusterId);
  assert.equal(
    status?.selector,
    "app.kubernetes.io/name=kvcluster,app.kubernetes.io/instance=demo",
  );
  assert.deepEqual(
    status?.members?.map(({ name, role, health }) => `${name} ${role} ${health}`),
    ["demo-0 leader healthy", "demo-1 voter healthy", "demo-2 voter healthy"],
  );
  assert.deepEqual(reasons(takeEvents(life)), [
    ...["Bootstrapping", "MemberAdmitted", "LeaderChanged", "Bootstrapped"],
    ...["ScalingUp", "AdmittingMember", "MemberPromoted", "ScalingDone"],
  ]);
});

test("a cluster that matches its spec gets no action, no status write and no Event", () => {
  const life = begin();
  takeEvents(life);
  const { actions, statusWrites } = life.operator;
  life.world.writes = 50;
  run(life, 100);
  assert.equal(life.operator.actions, actions);
  assert.equal(life.operator.statusWrites, statusWrites);
  assert.deepEqual(takeEvents(life), []);
});

test("a scale-up emits an Event for each of its steps, with details such as the new member's ID", () => {
  const life = begin();
  takeEvents(life);
  life.world.store.commitIndex += 3000;
  life.world.editSpec({ replicas: 4 });
  run(life, 30);
  const statusEvents = takeEvents(life);
  assert.deepEqual(statusEvents.slice(0, 3), [
    "EvenReplicas: 4 nodes tolerate as many failures as 3 (1): use an odd number of replicas",
    "ScalingUp: 3 of 4 nodes are voters; pod demo-3 does not exist yet",
    "AdmittingMember: 3 of 4 nodes are voters; demo-3 is blank: adding it as a learner",
  ]);
  assert.match(
    statusEvents[3] ?? "",
    /^MemberAdmitted: demo-3 \(node \d+\) was added as a learner, \d+ /,
  );
  assert.match(
    statusEvents[4] ?? "",
    /^MemberPromoted: demo-3 \(node \d+\) was promoted.*voters: 4$/,
  );
  assert.equal(statusEvents[5], "ScalingDone: 4 of 4 nodes are voters and ready");
  assert.equal(statusEvents.length, 6);
});

test("a member added and promoted between two reconciles gets both Events", () => {
  const life = begin();
  takeEvents(life);
  life.world.editSpec({ replicas: 4 });
  run(life, 10, 20);
  const [admitted, promoted, ...more] = takeEvents(life).filter((text) =>
    text.startsWith("Member"),
  );
  assert.match(admitted ?? "", /^MemberAdmitted: demo-3 \(node \d+\) was added as a learner$/);
  assert.match(promoted ?? "", /^MemberPromoted: demo-3 \(node \d+\) was promoted.*voters: 4$/);
  assert.deepEqual(more, []);
});

test("a learner's lag is in the condition while it catches up", () => {
  const life = begin();
  life.world.store.commitIndex += 20_000;
  life.world.editSpec({ replicas: 4 });
  run(life, 7);
  const [, progressing] = life.world.cluster.status?.conditions ?? [];
  const message = progressing?.message ?? "";
  assert.match(message, /demo-3 \(node \d+\) is a learner, up to \d{5,} entries behind the leader/);
});

test("a rolling update restarts one pod at a time, the leader last, and causes one election", () => {
  const life = begin();
  takeEvents(life);
  const term = life.world.store.term;
  life.world.editSpec({ image: "kv:2" });
  run(life, 60);
  const statusEvents = takeEvents(life);
  assert.equal(life.world.store.term, term + 1);
  assert.equal(life.world.restartsByUs, 3);
  const restarts = statusEvents.filter((text) => text.startsWith("RestartingPod"));
  assert.match(restarts[2] ?? "", /restarting demo-0$/);
  assert.deepEqual(reasons(statusEvents), [
    ...["RollStarted", "RestartingPod", "TransferringLeadership", "LeaderChanged", "RollDone"],
  ]);
  assert.equal(life.world.cluster.status?.currentVersion, "kv:2");
  assert.equal(condition(life, "Progressing"), "False AsSpecified");
});

test("a failing rolling update stops after one pod, reports why, and resumes with another image", () => {
  const life = begin();
  life.world.editSpec({ image: "broken:1" });
  run(life, 120);
  assert.equal(life.world.restartsByUs, 1);
  assert.equal(condition(life, "Available"), "True QuorumHealthy");
  assert.equal(condition(life, "Progressing"), "False RollFailing");
  assert.equal(condition(life, "Degraded"), "True RollFailing");
  assert.equal(takeEvents(life).filter((text) => text.startsWith("RollFailing:")).length, 1);
  life.world.editSpec({ image: "kv:3" });
  run(life, 60);
  assert.equal(condition(life, "Progressing"), "False AsSpecified");
  assert.equal(condition(life, "Degraded"), "False AsExpected");
});

test("scaling 3 → 5 → 3 → 1 → 3 adjusts the members, claims and pods", () => {
  const life = begin();
  for (const replicas of [5, 3, 1, 3]) {
    life.world.editSpec({ replicas });
    run(life, 80);
    const { store, kubernetes } = life.world;
    assert.equal(store.voters().length, replicas);
    assert.equal(kubernetes.pods.length, replicas);
    assert.equal(kubernetes.claims.length, replicas);
    assert.equal(condition(life, "Progressing"), "False AsSpecified");
  }
});

test("scaling to zero stops the nodes but keeps members and claims, and scaling up restarts them", () => {
  const life = begin();
  const ids = life.world.store.members.map(({ id }) => id);
  life.world.editSpec({ replicas: 0 });
  run(life, 20);
  assert.equal(life.world.kubernetes.pods.length, 0);
  assert.equal(life.world.kubernetes.claims.length, 3);
  assert.equal(condition(life, "Available"), "False Hibernated");
  assert.equal(condition(life, "Progressing"), "False Hibernated");
  assert.equal(condition(life, "Degraded"), "False AsExpected");
  assert.equal(life.world.cluster.status?.members?.length, 3);
  takeEvents(life);
  life.world.editSpec({ replicas: 3 });
  run(life, 30);
  assert.equal(condition(life, "Available"), "True QuorumHealthy");
  assert.deepEqual(
    life.world.store.members.map(({ id }) => id),
    ids,
  );
  assert.equal(
    takeEvents(life).some((text) => text.startsWith("QuorumLost")),
    false,
  );
});

test("a lost quorum is reported with voter counts and a kubectl command, and the operator just waits for it to return", () => {
  const life = begin();
  takeEvents(life);
  const { kubernetes } = life.world;
  for (const ordinal of [1, 2]) {
    kubernetes.nodes.set(kubernetes.podAt(ordinal)?.nodeName ?? "", kubernetes.now);
  }
  const { actions } = life.operator;
  run(life, 20);
  assert.equal(condition(life, "Available"), "False QuorumLost");
  assert.equal(condition(life, "Degraded"), "True QuorumLost");
  const lost = takeEvents(life).filter((text) => text.startsWith("QuorumLost"));
  assert.equal(lost.length, 1);
  assert.match(lost[0] ?? "", /1 of 3 voters respond, 2 are needed; .*kubectl -n test get pods/);
  assert.equal(life.operator.actions, actions);
  for (const name of kubernetes.nodes.keys()) kubernetes.nodes.set(name, null);
  run(life, 20);
  assert.equal(condition(life, "Available"), "True QuorumHealthy");
  assert.equal(takeEvents(life).filter((text) => text.startsWith("QuorumRegained")).length, 1);
});

test("a member whose machine never returns is replaced, and the status records the time of the replacement", () => {
  const life = begin();
  const { kubernetes, store } = life.world;
  const ids = store.members.map(({ id }) => id);
  kubernetes.nodes.set(kubernetes.podAt(2)?.nodeName ?? "", kubernetes.now);
  run(life, 60);
  assert.equal(store.voters().length, 3);
  assert.equal(ids.includes(store.members[2]?.id ?? 0), false);
  assert.equal(life.world.cluster.status?.replacements?.length, 1);
  const statusEvents = reasons(takeEvents(life));
  for (const reason of ["ReplacingMember", "MemberRemoved", "DiscardingNode", "MemberPromoted"]) {
    assert.ok(statusEvents.includes(reason), reason);
  }
  assert.equal(condition(life, "Degraded"), "False AsExpected");
});

test("a store whose nodes have all lost their data reports DataLost and isn't bootstrapped again", () => {
  const life = begin();
  takeEvents(life);
  life.world.loseData();
  run(life, 20);
  assert.equal(condition(life, "Available"), "False DataLost");
  assert.equal(condition(life, "Degraded"), "True DataLost");
  assert.equal(life.world.store.bootstraps, 1);
  assert.equal(takeEvents(life).filter((text) => text.startsWith("DataLost")).length, 1);
});

test("a paused cluster is observed and reported, and not changed", () => {
  const life = begin();
  life.world.editSpec({ paused: true, replicas: 5, image: "kv:2" });
  const { actions } = life.operator;
  life.world.deleteChild("StatefulSet/demo");
  run(life, 20);
  assert.equal(life.operator.actions, actions);
  assert.equal(condition(life, "Progressing"), "False Paused");
  assert.equal(condition(life, "Available"), "True QuorumHealthy");
});

test("a StatefulSet that someone else scales is scaled back, and no member is changed", () => {
  const life = begin();
  const ids = life.world.store.members.map(({ id }) => id);
  for (const replicas of [6, 1]) {
    const set = life.world.kubernetes.statefulSet;
    assert.ok(set);
    Object.assign(set, { replicas, generation: set.generation + 1 });
    run(life, 30);
    assert.equal(life.world.kubernetes.statefulSet?.replicas, 3);
    assert.equal(life.world.kubernetes.claims.length, 3);
  }
  assert.deepEqual(
    life.world.store.members.map(({ id }) => id),
    ids,
  );
});

test("a condition's lastTransitionTime changes only with its status", () => {
  const life = begin();
  const time = (): string | undefined =>
    life.world.cluster.status?.conditions?.find(({ type }) => type === "Available")
      ?.lastTransitionTime;
  const before = time();
  life.world.kubernetes.deletePod(life.world.kubernetes.pods[2] as never);
  run(life, 2);
  assert.match(life.world.cluster.status?.conditions?.[0]?.message ?? "", /2 of 3 voters/);
  assert.equal(time(), before);
});
