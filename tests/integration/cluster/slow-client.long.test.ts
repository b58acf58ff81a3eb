/** A client with a slow link reads and writes the largest values, with the limits that ship. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { defaultLimits } from "@kvcluster/protocol";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { Line } from "../linearizability/fault-network.test-kit.ts";

/** 100 KB/s in each direction. */
const MEGABITS_PER_SECOND = 0.8;

interface Lines {
  readonly up: Line;
  readonly down: Line;
}

/** An address that leads to `target` over the lines. */
async function lay(t: TestContext, target: string, { up, down }: Lines): Promise<string> {
  const { hostname: host, port } = new URL(target);
  const sockets = new Set<Socket>();
  const server = createServer((near) => {
    const far = connect({ host, port: Number(port) });
    for (const socket of [near, far]) sockets.add(socket);
    // One side is gone, and `pipeline` has ended the other one.
    const ended = (): void => undefined;
    pipeline(near, (bytes) => pass(bytes, up), far).catch(ended);
    pipeline(far, (bytes) => pass(bytes, down), near).catch(ended);
  });
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function* pass(source: AsyncIterable<Buffer>, line: Line): AsyncGenerator<Buffer> {
  for await (const bytes of source) {
    await setTimeout(line.take(bytes.length) - performance.now());
    yield bytes;
  }
}

test("the largest values pass a line of 100 KB/s in both directions", DEADLINE, (t) => {
  const scenario = onCluster(
    async (cluster) => {
      const [toRead, toWrite] = [1, 2].map(() => randomBytes(defaultLimits.valueBytesMax));
      assert.ok(toRead !== undefined && toWrite !== undefined);
      const near = cluster.client();
      await near.set("read", toRead);
      const lines = { up: new Line(MEGABITS_PER_SECOND), down: new Line(MEGABITS_PER_SECOND) };
      const target = cluster.node("node-1").clientAddress;
      // With a choice, the client also checks its endpoints over the busy line.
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
