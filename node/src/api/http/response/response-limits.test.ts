import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";
import { test } from "node:test";
import { MemoryBudget } from "../../../service/index.ts";
import { REQUESTS_AHEAD_MAX, ResponseLimits } from "./response-limits.ts";

const LARGE = 100_000;
const GRACE_MS = 60_000;
const overloaded = { code: "OVERLOADED" };

const identity = { issuer: "", subject: "reader" };

/** Creates a fake admitted call, since each response needs its own. */
function callOf(socket: Socket, { responses }: MemoryBudget) {
  const admitted = {
    owner: identity,
    holdRequest: () => undefined,
    holdResponse: (bytes: number) => responses.reserve(identity, bytes),
    releaseResponse: (bytes = 0) => responses.release(identity, bytes),
  };
  return { socket, admitted };
}

function budgetOf(memoryBudgetBytes: number): MemoryBudget {
  return new MemoryBudget({ memoryBudgetBytes, pageBytesMax: 1024 });
}

interface Connection {
  readonly socket: Socket;
  readonly responses: readonly ServerResponse[];
}

/** Opens a real connection with pipelined requests, and returns their unwritten responses. */
async function connectionWith(requests: number, path = "/"): Promise<Connection & Disposable> {
  const responses: ServerResponse[] = [];
  const server = createServer((request, response) => {
    responses.push(response);
    if (responses.length === requests) arrived(request.socket);
  });
  let arrived: (socket: Socket) => void = () => undefined;
  const socket = await new Promise<Socket>((resolve) => {
    arrived = resolve;
    server.listen(0, "127.0.0.1", () => {
      const peer = connect((server.address() as AddressInfo).port, "127.0.0.1");
      peer.on("error", () => undefined).resume();
      peer.write(`GET ${path} HTTP/1.1\r\nhost: x\r\n\r\n`.repeat(requests));
    });
  });
  const dispose = (): void => {
    server.close();
    server.closeAllConnections();
  };
  return { socket, responses, [Symbol.dispose]: dispose };
}

function closed(emitter: EventEmitter): Promise<unknown> {
  return EventEmitter.once(emitter, "close");
}

test("a large response counts against the memory budget until the client reads it, and small ones are always sent", async () => {
  using connection = await connectionWith(2);
  const { socket, responses } = connection;
  const [first, second] = responses as [ServerResponse, ServerResponse];
  const budget = budgetOf(5 * LARGE);
  const limits = new ResponseLimits(GRACE_MS);
  limits.hold(callOf(socket, budget), first, LARGE);
  assert.throws(() => limits.hold(callOf(socket, budget), second, LARGE), overloaded);
  limits.hold(callOf(socket, budget), first, 65_536);
  limits.hold(callOf(socket, budget), second, 4096);
  assert.throws(() => limits.hold(callOf(socket, budget), second, 65_536), overloaded);
  assert.equal(budget.responses.bytes, LARGE);
  const taken = closed(first);
  first.end("x".repeat(LARGE));
  await taken;
  assert.equal(budget.responses.bytes, 0);
  limits.hold(callOf(socket, budget), second, LARGE * 10);
  assert.equal(budget.responses.bytes, LARGE * 10, "one response fits, whatever its size");
});

test("a client that reads a large response too slowly is disconnected", async () => {
  using connection = await connectionWith(1);
  const { socket, responses } = connection;
  const budget = budgetOf(64 * LARGE);
  const limits = new ResponseLimits(0);
  const gone = closed(socket);
  limits.hold(callOf(socket, budget), responses[0] as ServerResponse, LARGE);
  await gone;
  assert.equal(budget.responses.bytes, 0);
});

test("a connection that closes releases all its memory, once", async () => {
  using connection = await connectionWith(3);
  const { socket, responses } = connection;
  const budget = budgetOf(64 * LARGE);
  const limits = new ResponseLimits(GRACE_MS);
  for (const response of responses) {
    limits.admit(callOf(socket, budget), response);
    limits.hold(callOf(socket, budget), response, LARGE);
  }
  assert.ok(budget.responses.bytes > 3 * LARGE);
  const gone = closed(socket);
  socket.destroy();
  await gone;
  assert.equal(budget.responses.bytes, 0);
  for (const response of responses) response.emit("close");
  assert.equal(budget.responses.bytes, 0);
  const [response] = responses;
  assert.ok(response !== undefined);
  limits.hold(callOf(socket, budget), response, LARGE);
  assert.equal(budget.responses.bytes, 0, "nobody takes it");
});

test("the number of pipelined requests on one connection is limited", async () => {
  using connection = await connectionWith(REQUESTS_AHEAD_MAX + 2);
  const { socket, responses } = connection;
  const limits = new ResponseLimits(GRACE_MS);
  const call = callOf(socket, budgetOf(64 * LARGE));
  for (const response of responses.slice(0, -1)) limits.admit(call, response);
  const last = responses.at(-1);
  assert.ok(last !== undefined);
  assert.throws(() => limits.admit(call, last), overloaded);
  for (const response of [last, responses[1]]) response?.emit("close");
  limits.admit(call, last);
});

test("a pipelined request that exceeds the memory budget closes its connection, and the memory is released", async () => {
  using connection = await connectionWith(REQUESTS_AHEAD_MAX, `/${"a".repeat(10_000)}`);
  const { socket, responses } = connection;
  const budget = budgetOf(5 * LARGE);
  const limits = new ResponseLimits(GRACE_MS);
  const admit = (response: ServerResponse) => limits.admit(callOf(socket, budget), response);
  admit(responses[0] as ServerResponse);
  assert.ok(budget.responses.bytes > 10_000);
  const gone = closed(socket);
  assert.throws(() => responses.slice(1).map(admit), overloaded);
  await gone;
  assert.equal(budget.responses.bytes, 0);
});
