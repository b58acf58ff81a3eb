/** A login token that is used at one node stays valid at all nodes of a sharded store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { USER_ISSUER } from "@kvcluster/protocol";
import { generatePassword } from "../../../client/src/password.ts";
import { makeDirectory } from "../../../node/testing/auth/auth.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";

const LIFETIME_MS = 12_000;

async function statusAt({ clientAddress }: TestNode, token: string): Promise<number> {
  const headers = { authorization: `Bearer ${token}` };
  const response = await fetch(`${clientAddress}/v1/access`, { headers });
  await response.arrayBuffer();
  return response.status;
}

test(
  "a login token that is in use stays valid past its lifetime on all shards, across restarts",
  DEADLINE,
  async (t) => {
    using directory = makeDirectory();
    const { password, hash } = await generatePassword();
    const grants = [{ prefix: "", verbs: ["read"] }];
    const rules = {
      policies: [{ name: "app", match: { iss: USER_ISSUER }, grants }],
    };
    const policiesFile = directory.write("policies.json", JSON.stringify(rules));
    const auth = { policiesFile, loginLifetimeMs: LIFETIME_MS, clockSkewMs: 0 };
    const store = new ShardedStore(3, { nodes: 1, settings: { auth } });
    t.after(() => store.destroy());
    await store.check(async () => {
      await store.start();
      await store.via(0).admin.putUser("app", { passwords: [hash], roles: [] });
      const [home, other, absent] = store.nodes;
      assert.ok(home && other && absent);
      const logIn = async (): Promise<string> => {
        const body = JSON.stringify({ name: "app", password });
        const request = { method: "POST", headers: { "content-type": "application/json" }, body };
        return JSON.parse(await (await fetch(`${home.clientAddress}/v1/login`, request)).text())
          .token;
      };
      await absent.kill();
      const [used, idle] = [await logIn(), await logIn()];
      const endsAtMs = Date.now() + 1.25 * LIFETIME_MS;
      await eventually("the lifetime has passed", async () => {
        return (await statusAt(other, used)) === 200 && Date.now() > endsAtMs;
      });
      assert.deepEqual([await statusAt(home, used), await statusAt(home, idle)], [200, 401]);

      await store.shard(2).start(absent);
      assert.deepEqual([await statusAt(absent, used), await statusAt(absent, idle)], [200, 401]);

      // Kills all nodes and restarts one, which must accept the login token without the others.
      await Promise.all([home.kill(), other.kill(), absent.kill()]);
      home.start();
      // It responds with STARTING until it has read the users from its disk, and never with 401.
      let status = 503;
      await eventually("the node has recovered", async () => {
        status = await statusAt(home, used);
        return status !== 503;
      });
      assert.equal(status, 200);
    });
  },
);
