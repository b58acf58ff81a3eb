/** Tests that `make run` in a clean clone shows the sample operations and stays up (issue 3). */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Newcomer } from "./newcomer.test-kit.ts";

let user: Newcomer;
before(async () => {
  user = await Newcomer.arrive();
});
after(() => user.leave());

test("make run installs its dependencies, shows the samples, and stays up", async (t) => {
  const startedMs = performance.now();
  await user.makeRun();
  t.diagnostic(`first make run: ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
  assert.match(user.output, /Installing dependencies/);
  assert.doesNotMatch(user.output, /\(expected /, "a sample did not do what it should");
  assert.equal(user.pids().length, 3);
});

test("every command that make run prints works when it's pasted into a shell", async () => {
  const curls = user.shownLines("curl");
  assert.equal(curls.length, 4, user.output);
  const responses = [];
  for (const line of curls) responses.push(await user.curl(line));
  assert.deepEqual(
    responses.map(({ status }) => status),
    [201, 200, 200, 200],
  );
  assert.match(responses[1]?.body ?? "", /^etag: "[0-9a-f]{8}-\d+"\r?$/im);
  assert.match(responses[1]?.body ?? "", /^x-kv-revision: \d+\r?$/im);
  assert.match(responses[1]?.body ?? "", /hello$/);
  const [kvStatus] = user.shownLines("npx");
  const { code, stdout, stderr } = await user.paste(kvStatus ?? "");
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^node-3 +(leader|voter) /m);
});

test("the README's commands work as documented", async () => {
  const responses = [];
  for (const line of user.readmeLines()) responses.push(await user.curl(line));
  assert.deepEqual(
    responses.map(({ status }) => status),
    [201, 200, 412, 200, 200],
  );
  assert.match(responses[1]?.body ?? "", /blue$/);
  assert.equal(JSON.parse(responses[2]?.body ?? "").code, "CONDITION_FAILED");
});

test("Ctrl-C stops everything; the second start is quick and finds the data", async (t) => {
  const put = '-X PUT --data-binary before -H "Authorization: Bearer $KV_TOKEN"';
  assert.equal((await user.curl(`curl ${put} "${user.balancer}/v1/kv/kept"`)).status, 201);
  const pids = user.pids();
  await user.interrupt();
  for (const pid of pids) assert.throws(() => process.kill(pid, 0), { code: "ESRCH" });
  assert.deepEqual(user.pids(), []);
  const startedMs = performance.now();
  await user.makeRun();
  t.diagnostic(`second make run: ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
  assert.doesNotMatch(user.output, /Installing dependencies|Bootstrapping a new cluster/);
  const kept = `curl "${user.balancer}/v1/kv/kept" -H "Authorization: Bearer $KV_TOKEN"`;
  assert.equal((await user.curl(kept)).body, "before");
  await user.interrupt();
});
