import assert from "node:assert/strict";
import { test } from "node:test";
import { deadlineAt } from "../../testing/replica/deadline.ts";
import { realRuntime } from "../runtime/index.ts";
import { Cancellation, Deadline } from "./deadline.ts";
import { sharedInTurn } from "./requests/shared-calls.ts";

test("a step ends no later than its request, and only cleanup outlives the client", () => {
  const cancellation = new Cancellation();
  const clock = { ...realRuntime, monotonicMs: () => 60 };
  const request = new Deadline(clock, 100, { startedAtMs: 0, cancellation });
  const steps = [request.within(10), request.within(99), request.restarted(), request.detached(5)];
  assert.deepEqual(
    steps.map(({ leftMs }) => leftMs),
    [10, 40, 100, 5],
  );
  cancellation.cancel();
  assert.deepEqual(
    steps.map(({ leftMs }) => leftMs),
    [0, 0, 0, 5],
  );
});

test("a wait ends when the client leaves, and also if it has left before", async () => {
  const cancellation = new Cancellation();
  const deadline = new Deadline(realRuntime, 2 ** 30, { cancellation });
  const racing = deadline.race(new Promise(() => undefined));
  cancellation.cancel();
  assert.equal(await racing, null);
  await deadline.sleep(2 ** 29);
});

test("a shared call goes on until its last client has left", async () => {
  const call = sharedInTurn(realRuntime, async (deadline) => deadline);
  const clients = [new Cancellation(), new Cancellation()] as const;
  const [first, second, later] = await Promise.all([
    call(deadlineAt(1001, clients[0])),
    call(deadlineAt(1002, clients[1])),
    call(deadlineAt(2000)),
  ]);
  assert.deepEqual([first.endsAtMs, second.endsAtMs, later.endsAtMs], [1002, 1002, 2000]);
  clients[0].cancel();
  assert.equal(second.isCanceled, false);
  clients[1].cancel();
  assert.equal(second.isCanceled, true);
});

test("a request doesn't wait for a shared call after its client has left", async () => {
  const barrier = Promise.withResolvers<string>();
  const call = sharedInTurn(realRuntime, () => barrier.promise);
  const client = new Cancellation();
  const [leaving, staying] = [call(deadlineAt(1001, client)), call(deadlineAt(1002))];
  client.cancel();
  await assert.rejects(leaving, { code: "DEADLINE_EXCEEDED" });
  barrier.resolve("passed");
  assert.equal(await staying, "passed");
});
