/** What the tests of the client share: clients that retry quickly, and canned responses. */
import assert from "node:assert/strict";
import type { IncomingMessage, ServerResponse } from "node:http";
import { after } from "node:test";
import { KVStoreClient } from "../src/client.ts";
import { KVClientError } from "../src/errors.ts";
import type { ClientLimits, KVStoreClientOptions } from "../src/options.ts";
import type { Backend } from "./http/backend.ts";

const quick: Partial<ClientLimits> = { timeoutMs: 3_000, backoffBaseMs: 5, backoffMaxMs: 20 };

export function open(
  nodes: readonly (Backend | string)[],
  options: Partial<KVStoreClientOptions> = {},
): KVStoreClient {
  const client = new KVStoreClient({
    auth: { token: "t" },
    ...options,
    endpoints: nodes.map((node) => (typeof node === "string" ? node : node.url)),
    limits: { ...quick, ...options.limits },
  });
  after(() => client.close());
  return client;
}

export function putResponse(_request: IncomingMessage, response: ServerResponse): void {
  response.writeHead(200, { "content-type": "application/json" });
  response.end('{"revision":7,"created":false}');
}

export function breakOff(request: IncomingMessage): void {
  request.socket.destroy();
}

export async function failure(task: Promise<unknown>): Promise<KVClientError> {
  const error = await task.then(
    () => assert.fail("it did not fail"),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof KVClientError, String(error));
  return error;
}
