import assert from "node:assert/strict";
import { test } from "node:test";
import { live } from "../../../testing/kube/kube-fixtures.ts";
import { ManualClock, ScriptedApiServer } from "../../../testing/kube/scripted-api-server.ts";
import type { RejectedPod } from "../../model/index.ts";
import { AbsenceMemory } from "../cache/missing-pods.ts";
import { resources } from "../client/resources.ts";
import { readRejections } from "./rejected-pods.ts";

const set = live(resources.statefulSet, "store", { spec: { replicas: 2 } });
const cluster = { namespace: "shop", name: "store" };
const pods = [live(resources.pod, "store-0")];
/** When the tests first see a pod missing: the start time of a new fake clock, in ms. */
const SEEN_MS = 1_000_000;
const START = "2026-01-01T00:00:00Z";

function at(seconds: number): string {
  return new Date(Date.parse(START) + seconds * 1000).toISOString();
}

function outcomeOf(error: string | null): string {
  return error === null ? "successful" : `failed error: ${error}`;
}

/** Returns an Event as the StatefulSet controller writes it, with the legacy API's fields. */
function event(pod: string, error: string | null, [first, last]: readonly [number, number]) {
  return {
    metadata: {
      ...{ namespace: "shop", name: `store.${pod}.${first}`, uid: `${first}` },
      ...{ resourceVersion: "1", creationTimestamp: at(first) },
    },
    reason: error === null ? "SuccessfulCreate" : "FailedCreate",
    note: `create Pod ${pod} in StatefulSet store ${outcomeOf(error)}`,
    eventTime: null,
    deprecatedFirstTimestamp: at(first),
    deprecatedLastTimestamp: at(last),
  };
}

/** Returns a missing pod that no Event explains, first seen missing at `seenMs`. */
function unexplained(seenMs: number): RejectedPod {
  return { name: "store-1", why: null, since: seenMs };
}

const QUOTA = 'pods "store-1" is forbidden: exceeded quota';

test("a missing pod is explained by the last attempt to create it", async (t) => {
  const cases: readonly (readonly [readonly object[], readonly RejectedPod[]])[] = [
    [[], [unexplained(SEEN_MS)]],
    [[event("store-0", QUOTA, [1, 2])], [unexplained(SEEN_MS)]],
    [
      [event("store-1", QUOTA, [10, 70])],
      [{ name: "store-1", why: QUOTA, since: Date.parse(at(10)) }],
    ],
    // The pod was created after the rejection and then deleted, so the rejection is obsolete.
    [[event("store-1", QUOTA, [10, 70]), event("store-1", null, [80, 80])], [unexplained(SEEN_MS)]],
    // A repeated rejection increments the count of the same Event.
    [
      [event("store-1", QUOTA, [10, 95]), event("store-1", null, [80, 80])],
      [{ name: "store-1", why: QUOTA, since: Date.parse(at(80)) }],
    ],
  ];
  for (const [items, expected] of cases) {
    const server = await ScriptedApiServer.start(t);
    const clock = new ManualClock();
    const parts = { connection: server.connect(clock), absences: new AbsenceMemory(clock) };
    const reading = readRejections(parts, cluster, { statefulSet: set, pods });
    const request = await server.next();
    assert.equal(request.path, "/apis/events.k8s.io/v1/namespaces/shop/events");
    assert.equal(request.query("fieldSelector"), "regarding.uid=uid-store");
    request.reply(200, { metadata: { resourceVersion: "1" }, items });
    assert.deepEqual(await reading, expected);
  }
});

test("Events are read only when a pod is missing, and a denied read isn't an error", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const clock = new ManualClock();
  const parts = { connection: server.connect(clock), absences: new AbsenceMemory(clock) };
  const all = [...pods, live(resources.pod, "store-1")];
  assert.deepEqual(await readRejections(parts, cluster, { statefulSet: set, pods: all }), []);
  assert.deepEqual(await readRejections(parts, cluster, { statefulSet: null, pods: [] }), []);
  assert.equal(server.count, 0);
  const reading = readRejections(parts, cluster, { statefulSet: set, pods });
  (await server.next()).reply(403, { reason: "Forbidden", code: 403 });
  assert.deepEqual(await reading, [unexplained(SEEN_MS)]);
});

test("a pod counts as missing from when it was first seen missing until it exists", () => {
  let now = 1_000;
  const absences = new AbsenceMemory({ now: () => now });
  const sinceOf = (...missing: string[]): readonly (readonly [string, number])[] => [
    ...absences.note(cluster, missing),
  ];
  assert.deepEqual(sinceOf("store-1"), [["store-1", 1_000]]);
  now = 2_000;
  assert.deepEqual(sinceOf("store-0", "store-1"), [
    ["store-0", 2_000],
    ["store-1", 1_000],
  ]);
  assert.deepEqual(sinceOf("store-0"), [["store-0", 2_000]]);
  now = 3_000;
  assert.deepEqual(sinceOf("store-1"), [["store-1", 3_000]]);
  absences.forget(cluster);
  now = 4_000;
  assert.deepEqual(sinceOf("store-1"), [["store-1", 4_000]]);
});
