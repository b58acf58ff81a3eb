/**
 * The target of the security tests: one real node process, the local load balancer in front of it,
 * and tokens. One node is enough, because the tests attack the entry points and not the quorum.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after } from "node:test";
import { mintToken } from "@kvcluster/client";
import type { KvClaim, Problem } from "@kvcluster/protocol";
import { Balancer } from "../../../local/src/index.ts";
import { TestCluster } from "../harness/cluster.test-kit.ts";
import type { Settings, TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

/** The time limit for each test. A test that takes longer is considered hung. */
export const DEADLINE: { readonly timeout: number } = { timeout: 60_000 };

export const everything: KvClaim = [{ prefix: "", verbs: ["read", "write", "admin"] }];

/** Fetches on a new connection, since reusing one could race with the short idle timeout. */
export function fetchOnce(url: string, init: RequestInit = {}): Promise<Response> {
  return fetch(url, { ...init, headers: { ...init.headers, connection: "close" } });
}

export interface Target {
  readonly cluster: TestCluster;
  readonly node: TestNode;
  /** The base URLs of the node and of the load balancer in front of it. */
  readonly endpoints: readonly { readonly name: string; readonly url: string }[];
  /** Returns a token that is signed with the cluster's own secret. */
  token(grants?: KvClaim, subject?: string): string;
  /** Sends a request with a token that grants everything, unless `init` has another token. */
  send(path: string, init?: RequestInit): Promise<Response>;
  /** Asserts that the node is still running and ready, and serves writes and reads. */
  isUnharmed(): Promise<void>;
}

type TimeLimit = "requestDefaultMs" | "requestMaxMs" | "headersMs" | "bodyMs" | "keepAliveMs";

/**
 * The default settings of the attacked node: timeouts that are short enough to wait for. The
 * request deadline stays long, because no test waits for it and a write may be delayed by the
 * attack before it.
 */
export const quick: { readonly timeouts: Readonly<Record<TimeLimit, number>> } = {
  timeouts: {
    requestDefaultMs: 10_000,
    requestMaxMs: 10_000,
    headersMs: 800,
    bodyMs: 1_000,
    keepAliveMs: 500,
  },
};

const endings: (() => Promise<void>)[] = [];
after(async () => {
  for (const end of endings.reverse()) await end();
});

/** Starts the node to attack. It keeps running until the file's last test has finished. */
export async function startTarget(
  settings: Settings = quick,
  environment: Readonly<Record<string, string>> = {},
): Promise<Target> {
  const cluster = new TestCluster({ nodes: 1, settings, environment });
  endings.push(() => cluster.destroy());
  const node = await cluster.addProcess();
  const secret = Buffer.from(readFileSync(cluster.secrets.tokenSecret, "utf8").trim());
  const token = (grants: KvClaim = everything, subject = "attacker"): string =>
    mintToken({ secret, subject, ttlSeconds: 3_600, grants });
  const all = token();
  const send = (path: string, init: RequestInit = {}): Promise<Response> =>
    fetchOnce(`${node.clientAddress}${path}`, {
      ...init,
      headers: { authorization: `Bearer ${all}`, ...init.headers },
    });
  // Avoids the harness's client, whose deadlines are longer than this node allows.
  const respondsOk = (path: string) => async (): Promise<boolean> =>
    (await fetchOnce(`${node.clientAddress}${path}`)).ok;
  await eventually("the process is up", respondsOk("/startupz"));
  assert.ok((await send("/v1/cluster/bootstrap", { method: "POST" })).ok, node.logTail());
  await eventually("the node is ready", respondsOk("/readyz"));
  const balancer = new Balancer({
    host: "127.0.0.1",
    port: 0,
    nodes: [node.clientAddress],
    limits: {
      clientHeadersTimeoutMs: quick.timeouts.headersMs,
      clientRequestTimeoutMs: quick.timeouts.bodyMs,
      clientIdleTimeoutMs: quick.timeouts.keepAliveMs,
      clientStallTimeoutMs: 2_000,
    },
  });
  await balancer.start();
  endings.push(() => balancer.close());
  return {
    cluster,
    node,
    endpoints: [
      { name: "node", url: node.clientAddress },
      { name: "balancer", url: balancer.address },
    ],
    token,
    send,
    isUnharmed: async () => {
      cluster.assertNoUnexpectedEnd();
      const key = "/v1/kv/still-here";
      const put = await send(key, { method: "PUT", body: "yes" });
      assert.ok(put.ok, `a write after the attack: ${put.status}`);
      assert.equal(await (await send(key)).text(), "yes");
    },
  };
}

/** Asserts the status and the error code of a response, and returns its problem document. */
export async function rejectionOf(
  response: Response,
  status: number,
  code: string,
): Promise<Problem> {
  const text = await response.text();
  assert.equal(response.status, status, text);
  assert.match(response.headers.get("content-type") ?? "", /^application\/problem\+json/);
  const problem: Problem = JSON.parse(text);
  assert.equal(problem.code, code, text);
  return problem;
}
