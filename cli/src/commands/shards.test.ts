import assert from "node:assert/strict";
import { test } from "node:test";
import type { ShardsResponse } from "@kvcluster/client";
import { type Behaviour, reject, startBackend } from "../../../client/testing/http/backend.ts";
import { moveOf, rangeOf, shardsOf } from "../../../client/testing/shards.ts";
import { type Given, kv, type Ran } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";
import { runCli } from "../program.ts";

/** Runs `kv shards` against a node that gives these responses, and then repeats the last one. */
async function shards(
  args: readonly string[],
  responses: readonly (ShardsResponse | Behaviour)[],
  given: Given = {},
): Promise<Ran> {
  const node = await startBackend("a");
  let count = 0;
  node.behaviour = (request, response, body) => {
    const next = responses[count] ?? responses.at(-1);
    count += 1;
    if (typeof next === "function") next(request, response, body);
    else response.end(JSON.stringify(next));
  };
  return await kv(["shards", ...args], {
    ...given,
    env: { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "500" },
  });
}

const MOVE = ["move", "b/", "1"];
const COPYING = '"b/" to "b0", from shard 0 to 1 (manual): copying, 1.0 KiB of 4.0 KiB\n';
const running = shardsOf({ requested: rangeOf("b/", "b0", 1), move: moveOf() });
const arrived = shardsOf({ version: 9, ranges: [rangeOf("", "b/", 0), rangeOf("b/", null, 1)] });

test("the shard list shows units, marks a shard that is down, and escapes keys", async () => {
  const hotspots = [{ shard: 0, key: { key: "a\u009b/" } }] as const;
  const status = shardsOf({ ranges: arrived.ranges, move: moveOf(), hotspots }, 1);
  const { out } = await shards([], [status]);
  assert.match(out, /^0 +active +node-0 +1 +12 +3\.0 MiB +40 +1\.0 GiB\n1 +DOWN +- +1( +-){4}$/m);
  assert.match(out, /^start to "b\/" +0 +12 +3\.0 MiB +40\n"b\/" to end +1( +-){3}$/m);
  assert.ok(out.includes(`moving: ${COPYING}The key "a\\u{9b}/" overloads shard 0`), out);
  assert.deepEqual(JSON.parse((await shards(["--json"], [status])).out), status);
});

test("kv shards hints shows, replaces and clears the hints, and changes no other setting", async () => {
  const requests: string[] = [];
  const node: Behaviour = (request, response, body) => {
    requests.push(`${request.method} ${body}`);
    const changed = request.method === "PUT" ? JSON.parse(String(body)) : { prefixes: ["old/"] };
    response.end(JSON.stringify(shardsOf(changed)));
  };
  assert.equal((await shards(["hints"], [node])).out, 'hints: "old/"\n');
  assert.equal((await shards(["hints", "", "/a/"], [node])).out, 'hints: "", "/a/"\n');
  assert.equal((await shards(["hints", "--clear"], [node])).out, "hints: none\n");
  assert.equal((await shards(["hints", "a/", "--clear"], [node])).code, exitCodes.usage);
  assert.deepEqual(requests, ["GET ", 'PUT {"prefixes":["","/a/"]}', 'PUT {"prefixes":[]}']);
});

test("kv shards move prints each phase once, and ignores an outdated status from a lagging node", async () => {
  const { code, out, err } = await shards(MOVE, [running, shardsOf({ version: 3 }), arrived]);
  assert.deepEqual([code, out, err], [0, '"b/" is on shard 1\n', COPYING]);
});

test("on a terminal, kv shards move shows a progress bar and erases it at the end", async () => {
  const run: typeof runCli = (args, streams) =>
    runCli(args, { ...streams, stderr: Object.assign(streams.stderr, { isTTY: true }) });
  const { err } = await shards(MOVE, [running, arrived], { run });
  assert.match(err, /█{5}░{15} 25 % {2}copying, 1\.0 KiB of 4\.0 KiB/);
  assert.ok(err.endsWith("\r\u001b[K"));
});

test("kv shards move keeps waiting for the move while its status requests fail, and then succeeds", async () => {
  const lost: Behaviour = (request) => request.socket.destroy();
  const outage = Array.from({ length: 8 }, () => lost);
  const { code, err } = await shards(MOVE, [lost, running, ...outage, arrived]);
  assert.deepEqual([code, err], [0, `${COPYING}waiting for a node to respond\n`]);
});

test("a canceled move fails with its reason, even if some of the keys were moved", async () => {
  const lastMove = moveOf({ phase: "canceled", cancelReason: "the disk is full" });
  const ranges = [rangeOf("", "b/m", 1), rangeOf("b/m", null, 0)];
  const { code, err } = await shards(MOVE, [running, shardsOf({ lastMove, ranges })]);
  assert.deepEqual([code, err], [1, `${COPYING}kv: the move was canceled: the disk is full\n`]);
});

test("kv shards move reports success even if a cancellation came too late, or a shard was briefly unavailable", async () => {
  const late = shardsOf({ move: moveOf({ phase: "switching" }) });
  const { code, err } = await shards(MOVE, [running, late, shardsOf({}, 0), arrived]);
  assert.equal(code, 0, err);
  assert.match(err, /waiting for shard 0, which is unavailable/);
});

test("the wait for a move ends at --timeout, or at an error that can't be retried", async () => {
  const late = await shards([...MOVE, "--timeout", "1s"], [running]);
  assert.equal(late.code, exitCodes.outcomeUnknown, late.err);
  const forbidden = reject("FORBIDDEN", { status: 403, retryable: false });
  assert.equal((await shards(MOVE, [running, forbidden])).code, exitCodes.notAllowed);
});
