/** Nodes accept the tokens and key sets of Vault and of Kubernetes. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { makeKeyPair } from "../../../node/testing/auth/auth.ts";
import { labHome } from "../../kubernetes/harness/lab.test-kit.ts";
import { trustedKey } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import { fromCondaForge } from "./install.test-kit.ts";
import { DEADLINE, onSite, readWrite, type Site } from "./site.test-kit.ts";

interface Issuer {
  /** The node's settings for the issuer: `issuer`, and the location of its key set. */
  readonly key: { readonly issuer: string; readonly [field: string]: string };
  /** The claims that a policy requires of the tokens, besides `iss`. */
  readonly match: object;
  readonly tokens: readonly string[];
}

/** Restarts a node so that it trusts a token issuer, and asserts that each token can write. */
async function assertAccepted(site: Site, { key, match, tokens }: Issuer): Promise<void> {
  const { cluster } = site;
  const node = cluster.nodes[0] ?? assert.fail();
  const policy = { name: "all", match: { iss: key.issuer, ...match }, grants: [readWrite("")] };
  const policiesFile = site.write("issuer-policies.json", { policies: [policy] });
  const foreign = { name: "foreign", audiences: ["kv"], grants: "policies", ...key };
  await node.terminate();
  node.start({ auth: { keys: [trustedKey(cluster.secrets.tokenSecret), foreign], policiesFile } });
  await cluster.isReady(node);
  for (const token of tokens) {
    const request = { method: "PUT", headers: { authorization: `Bearer ${token}` }, body: "1" };
    const response = await fetch(`${node.clientAddress}/v1/kv/a`, request);
    assert.ok(response.ok, `${atob(token.split(".")[0] ?? "")}: ${await response.text()}`);
  }
}

test(
  "JWTs that Vault signs are accepted for every algorithm, even after many rotations of its signing key",
  DEADLINE,
  async (t) => {
    const vault = fromCondaForge("vault=2.0.1", "vault");
    await onSite(t, { users: {}, isAboutOneNode: true }, async (site) => {
      const address = `127.0.0.1:${await choosePort()}`;
      const env = { VAULT_DEV_ROOT_TOKEN_ID: "root", VAULT_DEV_LISTEN_ADDRESS: address };
      await site.start([vault, "server", "-dev"], { env }).prints(/Development mode should NOT/);
      const call = async (path: string, body: object | null, token = "root") => {
        const init = body === null ? {} : { method: "POST", body: JSON.stringify(body) };
        const headers = { "x-vault-token": token };
        const response = await fetch(`http://${address}/v1/${path}`, { ...init, headers });
        const text = await response.text();
        assert.ok(response.ok, `${path}: ${text}`);
        return JSON.parse(text || "{}");
      };
      const policy = 'path "identity/oidc/token/*" { capabilities = ["read"] }';
      await call("sys/policy/default", { policy });
      await call("sys/auth/approle", { type: "approle" });
      const role = { role_id: "shop", bind_secret_id: false, token_bound_cidrs: "127.0.0.1/32" };
      await call("auth/approle/role/shop", role);
      const { auth } = await call("auth/approle/login", { role_id: "shop" });
      await call("identity/group", { name: "sre", member_entity_ids: [auth.entity_id] });
      const template = '{"groups": {{identity.entity.groups.names}}}';
      const tokens: string[] = [];
      for (const algorithm of ["RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "EdDSA"]) {
        await call(`identity/oidc/key/${algorithm}`, { algorithm, allowed_client_ids: ["kv"] });
        await call(`identity/oidc/role/${algorithm}`, {
          key: algorithm,
          client_id: "kv",
          template,
        });
        for (let left = algorithm.startsWith("RS") ? 1 : 10; left > 0; left -= 1) {
          const { data } = await call(`identity/oidc/token/${algorithm}`, null, auth.client_token);
          tokens.push(data.token);
          await call(`identity/oidc/key/${algorithm}/rotate`, {});
        }
      }
      const discovered = await call("identity/oidc/.well-known/openid-configuration", null);
      const key = { issuer: discovered.issuer, jwksUrl: discovered.jwks_uri };
      await assertAccepted(site, { key, match: { groups: "sre" }, tokens });
    });
  },
);

test("a service account's token from a real API server works", DEADLINE, async (t) => {
  await onSite(t, { users: {}, isAboutOneNode: true }, async (site) => {
    const bin = (name: string): string => join(labHome(), "bin", name);
    const [port, clients, peers] = [await choosePort(), await choosePort(), await choosePort()];
    const etcd = `http://127.0.0.1:${clients}`;
    const urls = [`--listen-client-urls=${etcd}`, `--advertise-client-urls=${etcd}`];
    site.start([bin("etcd"), ...urls, `--listen-peer-urls=http://127.0.0.1:${peers}`]);
    const signing = makeKeyPair("ES256");
    const known = makeKeyPair("RS256").publicPem + signing.publicPem;
    const issuer = "https://kubernetes.default.svc";
    const apiServer = site.start([
      bin("kube-apiserver"),
      ...[`--etcd-servers=${etcd}`, "--bind-address=127.0.0.1", `--secure-port=${port}`],
      ...["--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none", "--cert-dir=certs"],
      `--token-auth-file=${site.write("tokens.csv", "admin,admin,1,system:masters\n")}`,
      `--service-account-issuer=${issuer}`,
      `--service-account-key-file=${site.write("keys.pem", known)}`,
      `--service-account-signing-key-file=${site.write("signing.pem", signing.privatePem)}`,
    ]);
    // Kill the API server, because it doesn't shut down once its etcd is gone.
    await using _stop = { [Symbol.asyncDispose]: () => apiServer.stop("SIGKILL") };
    const kubectl = async (...args: string[]): Promise<string> => {
      const server = [`--server=https://127.0.0.1:${port}`, "--token=admin"];
      const flags = [...server, `--certificate-authority=${site.directory}/certs/apiserver.crt`];
      const options = { env: { HOME: site.directory } };
      const named = [...flags, "--tls-server-name=kubernetes", ...args];
      return (await promisify(execFile)(bin("kubectl"), named, options)).stdout.trim();
    };
    await eventually("the API server is up", () => kubectl("create", "serviceaccount", "web"), {
      withinMs: 120_000,
      everyMs: 1000,
    });
    await assertAccepted(site, {
      key: { issuer, jwksFile: site.write("jwks", await kubectl("get", "--raw=/openid/v1/jwks")) },
      match: { sub: "system:serviceaccount:default:*", "kubernetes.io.namespace": "default" },
      tokens: [await kubectl("create", "token", "web", "--audience=other", "--audience=kv")],
    });
  });
});
