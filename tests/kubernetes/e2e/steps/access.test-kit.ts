/** An application's pod reaches the store with its own service-account token and no secret. */
import assert from "node:assert/strict";
import { type Curled, type Shell, tokenPath } from "../../harness/pods.test-kit.ts";
import type { Stage } from "../../harness/stage.test-kit.ts";
import type { Store } from "../../harness/store.test-kit.ts";
import { becomes, NotYet } from "../../harness/waiting.test-kit.ts";

export interface Access {
  readonly stage: Stage;
  readonly store: Store;
  /** A shell in an application pod that runs as the service account `load`. */
  readonly app: Shell;
}

function codeOf({ body }: Curled): string {
  return JSON.parse(body).code;
}

export const ACCESS_CHECKS: Readonly<Record<string, (access: Access) => Promise<void>>> = {
  "curl with the projected token puts, gets and deletes through the Service": async ({ app }) => {
    assert.equal((await app.curl("-X PUT --data-binary blue", "/v1/kv/load/colour")).status, 201);
    const got = await app.curl("", "/v1/kv/load/colour");
    assert.deepEqual([got.status, got.body], [200, "blue"]);
    assert.equal((await app.curl("", "/v1/kv?prefix=load/")).status, 200);
    assert.equal((await app.curl("-X DELETE", "/v1/kv/load/colour")).status, 200);
    assert.equal((await app.curl("", "/v1/kv/load/colour")).status, 404);
  },

  "kv in a pod coordinates with others: transaction, watch, lease and lock": async ({
    store,
    app,
  }) => {
    const settings = `export KV_ENDPOINTS=${store.url} KV_TOKEN_FILE=${tokenPath}`;
    const kv = async (line: string): Promise<string> => {
      const { code, stdout, stderr } = await app.type(`${settings}; ${line}`);
      assert.equal(code, 0, `${line}: ${stderr}`);
      return stdout;
    };
    await kv("kv txn if absent load/owner do put load/owner anna else get load/owner");
    // A watch never exits by itself, so it runs in the background.
    const begin = "kv watch load/owner --revision 1 > /tmp/changes & until grep put /tmp/changes";
    assert.match(await kv(`${begin}; do sleep 0.1; done; kill $!`), /put\tload.owner\tanna/);
    const lease = (await kv("kv lease grant --ttl 60000")).trim();
    await kv(`kv put load/here 1 --lease ${lease} && kv lease revoke ${lease}`);
    assert.equal((await app.curl("", "/v1/kv/load/here")).status, 404);
    assert.match(await kv("kv lock load/job -- sh -c 'echo $KV_LOCK_TOKEN'"), /^\d+\n$/);
  },

  "the same pod is rejected outside its prefix": async ({ app }) => {
    const rejected = [
      await app.curl("-X PUT -d x", "/v1/kv/other/key"),
      await app.curl("", "/v1/kv/other/key"),
      await app.curl("", "/v1/kv?prefix=lo"),
      await app.curl("", "/v1/cluster/members"),
    ];
    for (const response of rejected) assert.equal(response.status, 403, response.body);
    assert.equal(codeOf(rejected[0] ?? assert.fail()), "FORBIDDEN");
  },

  "a token of another audience is rejected": async ({ stage, store }) => {
    const stranger = await stage.startShell(store, "stranger", { audience: "e2e/another" });
    const response = await stranger.curl("", "/v1/kv/load/colour");
    assert.deepEqual([response.status, codeOf(response)], [401, "TOKEN_INVALID"]);
  },

  "the account of the same name in another namespace is rejected": async ({ stage, store }) => {
    const namespace = `${stage.namespace}-other`;
    await stage.makeNamespace(namespace);
    await store.createAccount("load", namespace);
    const neighbour = await stage.startShell(store, "neighbour", { namespace });
    const response = await neighbour.curl("", "/v1/kv/load/colour");
    assert.deepEqual([response.status, codeOf(response)], [403, "FORBIDDEN"]);
  },

  "another account of the namespace is rejected until a policy names it": async ({
    stage,
    store,
  }) => {
    await store.createAccount("second");
    const second = await stage.startShell(store, "second", { serviceAccount: "second" });
    assert.equal((await second.curl("", "/v1/kv/load/colour")).status, 403);
  },

  "no token, no response; and the kubelet's probes need none": async ({ store, app }) => {
    const { url } = store;
    const code = async (path: string): Promise<string> =>
      (await app.type(`curl -s -o /dev/null -w '%{http_code}' ${url}${path}`)).stdout;
    assert.equal(await code("/v1/kv/load/colour"), "401");
    assert.equal(await code("/readyz"), "200");
  },

  "the image's Node loads the native add-on": async ({ stage, store }) => {
    const flags = ["-n", store.namespace, "exec", `${store.name}-0`, "--"];
    const mapped = await stage.kube.kubectl([...flags, "sh", "-c", "cat /proc/[0-9]*/maps; true"]);
    assert.equal(mapped.includes("/rocksdb/addon/linux-"), process.env["ADDON"] !== "0");
  },

  "pods of the store see no API token and no variables of their neighbours": async ({
    stage,
    store,
  }) => {
    const flags = ["-n", store.namespace, "exec", `${store.name}-0`, "--"];
    const seen = await stage.kube.kubectl([
      ...flags,
      "sh",
      "-c",
      "ls /var/run/secrets; env; id -u",
    ]);
    assert.doesNotMatch(
      seen,
      new RegExp(`kubernetes\\.io|${store.name.toUpperCase()}_SERVICE_HOST`),
    );
    assert.match(seen, /^10001$/m);
  },
};

/** Adds and removes a user, which the operator does through the store's API. */
export async function checkLogin({ stage, store, app }: Access): Promise<void> {
  const patience = { withinMs: 60_000 };
  const before = await store.uids();
  await store.change({ auth: { users: [{ name: "dns" }] } });
  const path = `/api/v1/namespaces/${store.namespace}/secrets/${store.name}-user-dns`;
  const secret = await becomes("the Secret exists", () => stage.kube.text(path), patience);
  const body = JSON.stringify({ name: "dns", password: atob(JSON.parse(secret).data.password) });
  const curl = `curl -s -o /dev/null -w '%{http_code}' -H content-type:application/json`;
  const allRespond = async (status: string): Promise<true | NotYet> => {
    for (const pod of before.keys()) {
      const { stdout } = await app.type(`${curl} -d '${body}' ${store.podUrl(pod)}/v1/login`);
      if (stdout !== status) return new NotYet(`${pod}: ${stdout}`);
    }
    return true;
  };
  await becomes("every node accepts the password", () => allRespond("200"), patience);
  await store.change({ auth: { users: [] } });
  await becomes("every node rejects the password", () => allRespond("401"), patience);
  assert.deepEqual(await store.uids(), before, "no pod was replaced");
}
