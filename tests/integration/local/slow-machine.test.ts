/** Starts the local cluster while its nodes freeze, as they do on an overloaded machine. */
import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { readLaunchSettings } from "../../../local/src/launch-settings.ts";
import { Launcher } from "../../../local/src/launcher.ts";
import { runSamples } from "../../../local/src/samples.ts";
import { defaultWaitLimits } from "../../../local/src/waiting.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { chooseShardedPorts, closeServer, listen } from "./launched.test-kit.ts";

const limits = { ...defaultWaitLimits, requestMs: 1_000, hintMs: 500 };

interface Sent {
  readonly request: { readonly origin: string; readonly method: string; readonly path: string };
}

/**
 * Freezes all nodes at the first request of each kind, until that request has timed out. The nodes
 * then handle it late.
 * @returns the kinds of requests that timed out
 */
function freezeOnEachKind(t: TestContext, launcher: Launcher, balancerPort: number): Set<string> {
  const timedOut = new Set<string>();
  let frozen: { readonly request: object; readonly kind: string } | null = null;
  const signal = (name: string): void => {
    for (const { pid } of launcher.nodes) if (pid !== null) process.kill(pid, name);
  };
  const onCreate = (message: unknown): void => {
    const { request } = message as Sent;
    const via = String(request.origin).endsWith(`:${balancerPort}`) ? " (balancer)" : "";
    const kind = `${request.method} ${request.path.split("?")[0]}${via}`;
    if (frozen !== null || timedOut.has(kind)) return;
    frozen = { request, kind };
    signal("SIGSTOP");
  };
  const onEnd = (message: unknown): void => {
    if (frozen?.request !== (message as Sent).request) return;
    timedOut.add(frozen.kind);
    frozen = null;
    signal("SIGCONT");
  };
  const listeners = { create: onCreate, error: onEnd, headers: onEnd };
  for (const [name, listener] of Object.entries(listeners)) {
    subscribe(`undici:request:${name}`, listener);
    t.after(() => unsubscribe(`undici:request:${name}`, listener));
  }
  return timedOut;
}

test("the start succeeds although every kind of request times out once", async (t) => {
  let launcher: Launcher | undefined;
  t.after(() => launcher?.stop());
  const ports = await chooseShardedPorts();
  const env = { ...ports, KV_DATA: join(makeDirectory(t), "data"), NODES: "2", SHARDS: "2" };
  const settings = readLaunchSettings(env, process.cwd());
  const lines: string[] = [];
  launcher = new Launcher({ settings, env, limits, print: (line) => lines.push(line) });
  const timedOut = freezeOnEachKind(t, launcher, settings.balancerPort);
  await launcher.start();
  assert.match(await launcher.describeData(), /^Estimated keys per shard/);
  const posts = ["bootstrap", "members", "join"].map((name) => `POST /v1/cluster/${name}`);
  for (const kind of ["GET /v1/status", ...posts]) assert.ok(timedOut.has(kind), kind);
  assert.match([...timedOut].join(), /shards \(balancer\)/);
  assert.match(lines.join("\n"), /^Still waiting/m);
  assert.doesNotMatch(lines.join("\n"), /has lost its data/);
});

test("a sample request without a response ends only the samples", async (t) => {
  const port = Number((await chooseShardedPorts())["BALANCER_PORT"]);
  const server = (await listen(port)).on("connection", (socket) => socket.resetAndDestroy());
  t.after(() => closeServer(server));
  const lines: string[] = [];
  const options = { address: `http://127.0.0.1:${port}`, token: "none" };
  await runSamples({ ...options, print: (line) => lines.push(line) });
  assert.match(lines.join("\n"), /^Skipping the remaining samples/m);
});
