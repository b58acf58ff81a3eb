/** Tests that the fault-injecting network disturbs one direction of a link, and then heals it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { listenOn } from "../../listen.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";
import { FaultNetwork, Line } from "./fault-network.test-kit.ts";

/** A node that keeps what it receives and responds to each chunk with "ok". */
interface Node {
  readonly server: Server;
  readonly address: string;
  received: string;
  ended: number;
}

async function startNode(t: TestContext): Promise<Node> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => undefined);
    socket.on("data", (bytes) => {
      node.received += bytes.toString().replaceAll(/[^0-9a-z]/g, "");
      socket.write("ok");
    });
    socket.on("close", () => {
      node.ended += 1;
    });
  });
  const port = await listenOn(server);
  const node: Node = { server, address: `127.0.0.1:${port}`, received: "", ended: 0 };
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return node;
}

/** Opens a connection from a node's own source address. */
async function dial(t: TestContext, address: string, localAddress: string): Promise<Socket> {
  const [host, port] = address.split(":");
  const socket = connect({ host: host ?? "", port: Number(port), localAddress });
  t.after(() => socket.destroy());
  socket.on("error", () => undefined);
  await once(socket, "connect");
  socket.resume();
  return socket;
}

async function layNetwork(t: TestContext): Promise<{ network: FaultNetwork; b: Node; at: string }> {
  const network = new FaultNetwork();
  t.after(() => network.close());
  const b = await startNode(t);
  const at = await network.lay("b", b.address);
  return { network, b, at };
}

test("a blocked link delivers its data when it heals, and doesn't affect other links", async (t) => {
  const { network, b, at } = await layNetwork(t);
  const fromA = await dial(t, at, network.sourceOf("a"));
  fromA.write("1");
  await eventually("the first arrives", () => b.received === "1");
  network.set("a", "b", { type: "held" });
  fromA.write("2");
  const fromC = await dial(t, at, network.sourceOf("c"));
  fromC.write("3");
  await eventually("the other link is open", () => b.received === "13");
  const late = await dial(t, at, network.sourceOf("a"));
  late.write("4");
  await pause(50);
  assert.equal(b.received, "13");
  network.heal();
  await eventually("all arrives", () => [...b.received].sort().join("") === "1234");
});

test("a connection that closes while its link is blocked is seen as closed after healing", async (t) => {
  const { network, b, at } = await layNetwork(t);
  const fromA = await dial(t, at, network.sourceOf("a"));
  fromA.write("1");
  await eventually("it arrives", () => b.received === "1");
  network.set("a", "b", { type: "held" });
  fromA.destroy();
  await pause(50);
  assert.equal(b.ended, 0);
  network.heal();
  await eventually("the close arrives", () => b.ended === 1);
});

test("a delayed link delivers data late and in order", async (t) => {
  const { network, b, at } = await layNetwork(t);
  network.set("a", "b", { type: "delayed", delayMs: 100 });
  const startedMs = performance.now();
  const fromA = await dial(t, at, network.sourceOf("a"));
  for (const text of ["1", "2", "3"]) fromA.write(text);
  await eventually("it arrives", () => b.received === "123");
  assert.ok(performance.now() - startedMs >= 100);
});

test("connections on a slow link share its speed and take turns", async (t) => {
  const { network, b, at } = await layNetwork(t);
  network.set("a", "b", { type: "slow", delayMs: 25, line: new Line(10) });
  const [large, small] = [
    await dial(t, at, network.sourceOf("a")),
    await dial(t, at, network.sourceOf("a")),
  ];
  const startedMs = performance.now();
  // At the link's speed, 500,000 bytes take 400 ms.
  large.write("x".repeat(500_000));
  small.write("1");
  await eventually("the small one is not behind the large one", () => b.received.includes("1"));
  assert.ok(b.received.length < 400_000, `${b.received.length} bytes before it`);
  await eventually("all arrives", () => b.received.length === 500_001);
  assert.ok(performance.now() - startedMs >= 400);
});

test("a cut link forwards half of the next chunk, then closes both ends", async (t) => {
  const { network, b, at } = await layNetwork(t);
  const fromA = await dial(t, at, network.sourceOf("a"));
  fromA.write("1");
  await eventually("it arrives", () => b.received === "1");
  assert.equal(network.cutInFrame("a", "b"), 1);
  fromA.write("abcdefgh");
  await eventually("both sides end", () => b.ended === 1 && fromA.destroyed);
  assert.equal(b.received, "1abcd");
});
