/** Tests authentication with client certificates instead of tokens, over HTTP. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestOptions, request } from "node:https";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { KVStoreClient } from "@kvcluster/client";
import { certificateSource } from "../../../node/src/auth/certificate.ts";
import { keySetDownload } from "../../../node/src/auth/tokens/jwks-download.ts";
import type { TlsConfig } from "../../../node/src/config/index.ts";
import { makeRecordingLog } from "../../../node/testing/auth/auth.ts";
import { listenOn } from "../../listen.test-kit.ts";
import { TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { CertificateDirectory, expired } from "./certificates.test-kit.ts";
import { DEADLINE } from "./target.test-kit.ts";

test(
  "a client certificate authorizes requests according to its policy, except cross-site browser requests",
  DEADLINE,
  async (t) => {
    const [files, clients] = [await CertificateDirectory.make(), await CertificateDirectory.make()];
    const match = { iss: "client-certificate", sub: "127.0.0.1" };
    const policies = [{ name: "p", match, grants: [{ prefix: "app/", verbs: ["read", "write"] }] }];
    const ca = files.ca.cert;
    const identityCaFile = files.add("clients.pem", clients.ca.cert);
    const settings = {
      timeouts: { headersMs: 2000 },
      tls: { ...files.settings["tls"], identityCaFile },
      auth: { policiesFile: files.add("policies.json", JSON.stringify({ policies })) },
    };
    const cluster = new TestCluster({ nodes: 1, settings, ca });
    t.after(() => cluster.destroy());
    await cluster.form();
    const node = await cluster.leader();
    const right = await clients.issue();
    await using client = new KVStoreClient({
      endpoints: node.clientAddress,
      tls: { ca, ...right },
    });
    await client.set("app/a", "1");
    await assert.rejects(client.set("other", "1"), { code: "FORBIDDEN" });
    const statusOf = async (options: RequestOptions): Promise<number> => {
      const sent = request(`${node.clientAddress}/v1/kv/app/a`, { ca, agent: false, ...options });
      const [response] = await once(sent.end(), "response");
      return response.resume().statusCode;
    };
    const foreign = await files.issue();
    const attacks = {
      "no certificate": {},
      "another CA": foreign,
      expired: await clients.issue(expired),
      "a form on another site": { ...right, headers: { origin: "https://evil.example" } },
      "a script on another site": { ...right, headers: { "sec-fetch-site": "cross-site" } },
      "a bad token beside it": { ...right, headers: { authorization: "Bearer x" } },
    };
    for (const [name, options] of Object.entries(attacks)) {
      assert.equal(await statusOf(options), 401, name);
    }
    await node.terminate();
    node.start({ tls: { clientCaFile: files.add("ca.pem", ca) } });
    await eventually("it serves again", async () => (await statusOf(right)) === 200);
    assert.equal(await statusOf(foreign), 401, "a certificate that may only connect");
    assert.equal(await statusOf({}), 403);
    const watching = request(`${node.clientAddress}/v1/watch?prefix=app/`, { ca, ...right }).end();
    const [watch] = await once(watching, "response");
    const events: AsyncIterator<Buffer> = watch[Symbol.asyncIterator]();
    // The node authenticates the caller again between these watch events.
    for (let i = 0; i < 3; i += 1) assert.doesNotMatch(`${(await events.next()).value}`, /error/);
    files.add("clients.pem", ca);
    await assert.rejects(text({ [Symbol.asyncIterator]: () => events }), /aborted/);
  },
);

test(
  "the CA for client certificates isn't trusted when downloading a token issuer's keys",
  DEADLINE,
  async (t) => {
    const files = await CertificateDirectory.make();
    const issuer = createServer(await files.issue());
    t.after(() => issuer.close().closeAllConnections());
    const clientCaFile = files.add("ca.pem", files.ca.cert);
    const tls = { ...files.settings["tls"], clientCaFile, identityCaFile: "" };
    const ports = {
      nowMs: Date.now,
      log: makeRecordingLog(),
      failures: { counts: () => new Map() },
    };
    (await certificateSource(tls as TlsConfig, ports).read()).make();
    const url = `https://127.0.0.1:${await listenOn(issuer)}/keys`;
    await assert.rejects(keySetDownload(url, ports)(), /unable to verify/);
  },
);
