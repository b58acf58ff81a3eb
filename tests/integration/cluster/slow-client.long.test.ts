/** Tests that a client on a slow link can read and write the largest values with default limits. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { defaultLimits } from "@kvcluster/protocol";
import { listenOn } from "../../listen.test-kit.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { Line } from "../linearizability/fault-network.test-kit.ts";

/** The link's bandwidth, which is 100 KB/s in each direction. */
const MEGABITS_PER_SECOND = 0.8;

interface Lines {
  readonly up: Line;
  readonly down: Line;
}

/** Starts a proxy to `target` over the slow links, and returns its address. */
async function lay(t: TestContext, target: string, { up, down }: Lines): Promise<string> {
  const { hostname: host, port } = new URL(target);
  const sockets = new Set<Socket>();
  const server = createServer((near) => {
    const far = connect({ host, port: Number(port) });
    for (const socket of [near, far]) sockets.add(socket);
    // Ignore errors: one socket has closed, and `pipeline` has closed the other.
    const ended = (): void => undefined;
    pipeline(near, (bytes) => pass(bytes, up), far).catch(ended);
    pipeline(far, (bytes) => pass(bytes, down), near).catch(ended);
  });
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `http://127.0.0.1:${await listenOn(server)}`;
}

async function* pass(source: AsyncIterable<Buffer>, line: Line): AsyncGenerator<Buffer> {
  for await (const bytes of source) {
    await setTimeout(line.take(bytes.length) - performance.now());
    yield bytes;
  }
}

test("the largest values can be read and written over a link of 100 KB/s", DEADLINE, (t) => {
  const scenario = onCluster(
    async (cluster) => {
      const [toRead, toWrite] = [1, 2].map(() => randomBytes(defaultLimits.valueBytesMax));
      assert.ok(toRead !== undefined && toWrite !== undefined);
      const near = cluster.client();
      await near.set("read", toRead);
      const lines = { up: new Line(MEGABITS_PER_SECOND), down: new Line(MEGABITS_PER_SECOND) };
      const target = cluster.node("node-1").clientAddress;
      // With two endpoints, the client also runs its health checks over the busy link.
      const endpoints = [await lay(t, target, lines), await lay(t, target, lines)];
      const far = cluster.connect({ endpoints, limits: { timeoutMs: 60_000 } });
      const [entry] = await Promise.all([far.get("read"), far.set("written", toWrite)]);
      for (const { takenBytes } of [lines.up, lines.down]) {
        assert.ok(takenBytes >= defaultLimits.valueBytesMax, "a value bypassed the slow line");
      }
      assert.ok(toRead.equals(entry?.value ?? Buffer.of()));
      assert.ok(toWrite.equals((await near.get("written"))?.value ?? Buffer.of()));
    },
    { nodes: 1 },
  );
  return scenario(t);
});
