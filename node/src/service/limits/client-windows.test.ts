import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ReplicaError } from "../../replica/index.ts";
import { codeOf } from "../api-error.ts";
import { ClientWindows, UNKNOWN_MS } from "./client-windows.ts";

function open() {
  const limits = { name: "writes", windowSize: 10, overheadSize: 1, waitingSizeMax: 50 };
  const windows = new ClientWindows(limits);
  return (subject: string, size: number, deadlineMs = 60_000) => {
    const end = Promise.withResolvers<void>();
    const task = { ...end, state: "waiting" };
    const run = (): Promise<void> => {
      task.state = "running";
      return end.promise;
    };
    windows.run({ identity: { issuer: "i", subject }, size, deadlineMs }, run).catch((error) => {
      task.state = codeOf(error);
    });
    return task;
  };
}

async function statesOf(...tasks: readonly { readonly state: string }[]): Promise<string> {
  await nextTurn();
  return tasks.map(({ state }) => state).join();
}

test("a client's tasks wait in order when it's at its concurrency limit, without delaying other clients", async () => {
  const start = open();
  const tasks = [start("a", 4), start("a", 99), start("b", 4)] as const;
  assert.equal(await statesOf(...tasks), "running,waiting,running");
  tasks[0].resolve();
  assert.equal(await statesOf(tasks[1]), "running");
});

test("one client can't fill the queue of waiting tasks, and waiting tasks time out", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const start = open();
  const tasks = [start("a", 9), start("a", 40, 5), start("a", 1), start("b", 9), start("b", 9)];
  assert.equal(await statesOf(...tasks), "running,waiting,OVERLOADED,running,waiting");
  t.mock.timers.tick(5);
  assert.equal(await statesOf(...tasks.slice(1, 2), start("a", 1)), "DEADLINE_EXCEEDED,waiting");
});

test("a task with an unknown outcome still counts against its client's concurrency limit for a while", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const start = open();
  const [first, second] = [start("a", 9), start("a", 9)];
  first.reject(new ReplicaError("OUTCOME_UNKNOWN", "the deadline has passed"));
  assert.equal(await statesOf(first, second), "OUTCOME_UNKNOWN,waiting");
  t.mock.timers.tick(UNKNOWN_MS);
  assert.equal(await statesOf(second), "running");
});
