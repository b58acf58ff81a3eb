/** Tests the operator as a process: startup errors, leader election and shutdown. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { SCHEMA_VERSION, SCHEMA_VERSION_ANNOTATION } from "../../../operator/src/model/api/crd.ts";
import {
  ScriptedApiServer,
  type WireObject,
} from "../../../operator/testing/kube/scripted-api-server.ts";
import { programOf } from "../../program.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const program = programOf("operator/src/main.ts");
const DEADLINE = { timeout: 120_000 };

/** A running operator process and its output. */
class Operator {
  output = "";
  readonly #child: ChildProcess;
  readonly ended: Promise<number | null>;

  constructor(env: Readonly<Record<string, string>>, flags: readonly string[] = []) {
    this.#child = spawn(process.execPath, [program, ...flags], {
      env: { PATH: process.env["PATH"], ...env },
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on("data", (data: Buffer) => {
        this.output += data.toString();
      });
    }
    this.ended = new Promise((resolve) => this.#child.once("close", (code) => resolve(code)));
    after(() => {
      this.#child.kill("SIGKILL");
    });
  }

  terminate(): void {
    this.#child.kill("SIGTERM");
  }

  async url(): Promise<string> {
    const port = await eventually(
      "the operator reports its port",
      () => /"port":(\d+)/.exec(this.output)?.[1] ?? null,
    );
    return `http://127.0.0.1:${port}`;
  }

  async leads(): Promise<string> {
    const url = await this.url();
    await eventually("it leads", async () => {
      const page = await (await fetch(`${url}/metrics`)).text();
      return page.includes("kvcluster_operator_leader 1\n");
    });
    return url;
  }
}

const LEASE = "kvcluster-operator";

interface Lease extends WireObject {
  readonly spec: { readonly holderIdentity: string; readonly leaseDurationSeconds: number };
}

type Leases = Map<string, Lease>;

function holderOf(leases: Leases): string | undefined {
  return leases.get(LEASE)?.spec.holderIdentity;
}

function takeLease(leases: Leases, holderIdentity: string): void {
  const resourceVersion = String(Number(leases.get(LEASE)?.metadata["resourceVersion"] ?? 0) + 1);
  const metadata = { namespace: "system", name: LEASE, uid: "lease", resourceVersion };
  // The Lease must not expire during the test, however slow the machine is.
  leases.set(LEASE, { metadata, spec: { holderIdentity, leaseDurationSeconds: 3_600 } });
}

/**
 * Makes the API server serve the CRD.
 * @param version of its schema, or null for no CRD
 */
function serveCrd(server: ScriptedApiServer, version: number | null): void {
  const annotations = { [SCHEMA_VERSION_ANNOTATION]: String(version) };
  server.serve(
    ({ path }) => path.includes("/customresourcedefinitions/"),
    (exchange) => {
      if (version === null) exchange.reject(404, "NotFound");
      else exchange.reply(200, { metadata: { annotations } });
    },
  );
}

/** Makes the API server return empty lists, watches without events, and 404 for any object. */
function serveNothing(server: ScriptedApiServer): void {
  server.serve(
    () => true,
    (exchange) => {
      const isList = /\/(v1|v1alpha1)\/[a-z]+$/.test(exchange.path);
      if (exchange.query("watch") === "true") exchange.open();
      else if (isList) exchange.reply(200, { metadata: { resourceVersion: "1" }, items: [] });
      else exchange.reject(404, "NotFound");
    },
  );
}

/** Starts an API server with the CRD and no objects. `env` points an operator at it. */
async function serve(
  t: TestContext,
): Promise<{ server: ScriptedApiServer; leases: Leases; env: Record<string, string> }> {
  const server = await ScriptedApiServer.start(t);
  serveNothing(server);
  serveCrd(server, SCHEMA_VERSION);
  const leases = server.serveObjects<Lease>("leases");
  const { url } = server;
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-operator-"));
  const kubeconfig = join(directory, "kubeconfig.json");
  const one = "test";
  writeFileSync(
    kubeconfig,
    JSON.stringify({
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: one, cluster: { server: url, "insecure-skip-tls-verify": true } }],
      users: [{ name: one, user: {} }],
      contexts: [{ name: one, context: { cluster: one, user: one } }],
      "current-context": one,
    }),
  );
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const env = {
    KUBECONFIG: kubeconfig,
    NODE_IMAGE: "kvcluster/node:1",
    POD_NAME: "operator-0",
    POD_NAMESPACE: "system",
    HTTP_PORT: "0",
  };
  return { server, leases, env };
}

test("the operator rejects invalid settings and names each of them", DEADLINE, async () => {
  const operator = new Operator({ WORKERS: "many" }, []);
  assert.equal(await operator.ended, 2);
  for (const name of ["NODE_IMAGE", "POD_NAME", "POD_NAMESPACE", "WORKERS"]) {
    assert.match(operator.output, new RegExp(name));
  }
  const unknown = new Operator({}, ["--replica=3"]);
  assert.equal(await unknown.ended, 2);
  assert.match(unknown.output, /--replica/);
});

test("the operator reports an error if it finds no Kubernetes cluster", DEADLINE, async (t) => {
  const { env } = await serve(t);
  const { KUBECONFIG: _, ...rest } = env;
  const operator = new Operator(rest);
  assert.equal(await operator.ended, 2);
  assert.match(operator.output, /no Kubernetes cluster is configured/);
});

test(
  "the operator exits with instructions if the CRD is missing or outdated",
  DEADLINE,
  async (t) => {
    const { server, env } = await serve(t);
    for (const [version, code] of [
      [null, "CRD_ABSENT"],
      [0, "CRD_UNVERSIONED"],
    ] as const) {
      serveCrd(server, version);
      const operator = new Operator(env);
      assert.equal(await operator.ended, 2);
      assert.match(operator.output, new RegExp(code));
      assert.match(operator.output, /appl(y|ies).* crds?[/ ]|chart with crds\.create=true/);
    }
    assert.ok(
      server.requests.every((request) => request.startsWith("GET ")),
      "nothing is written",
    );
  },
);

test(
  "the operator becomes the leader, reports ready, and releases the Lease on SIGTERM",
  DEADLINE,
  async (t) => {
    const { leases, env } = await serve(t);
    const operator = new Operator(env);
    const url = await operator.leads();
    assert.match(holderOf(leases) ?? "", /^operator-0_/);
    for (const path of ["livez", "readyz", "startupz"]) {
      assert.equal((await fetch(`${url}/${path}`)).status, 200, path);
    }
    const page = await (await fetch(`${url}/metrics`)).text();
    assert.match(page, /kube_requests_total\{method="GET",resource="pods",status="200"\}/);
    // The operator may get SIGTERM twice: from a shell and through its process group.
    operator.terminate();
    operator.terminate();
    assert.equal(await operator.ended, 0);
    assert.equal(holderOf(leases), "");
  },
);

test(
  "a standby operator reports ready, stays idle, and shuts down cleanly",
  DEADLINE,
  async (t) => {
    const { leases, env } = await serve(t);
    takeLease(leases, "another");
    const operator = new Operator(env);
    const url = await operator.url();
    await eventually("it is ready", async () => (await fetch(`${url}/readyz`)).status === 200);
    assert.match(await (await fetch(`${url}/metrics`)).text(), /kvcluster_operator_leader 0\n/);
    operator.terminate();
    assert.equal(await operator.ended, 0);
    assert.equal(holderOf(leases), "another");
  },
);

test("an operator that loses the Lease exits and logs the reason", DEADLINE, async (t) => {
  const { leases, env } = await serve(t);
  const operator = new Operator(env);
  await operator.leads();
  takeLease(leases, "another");
  assert.equal(await operator.ended, 3);
  assert.match(operator.output, /lost the Lease/);
  assert.equal(holderOf(leases), "another");
});

test(
  "without leader election, the operator starts at once and requests no Lease",
  DEADLINE,
  async (t) => {
    const { server, env } = await serve(t);
    const operator = new Operator(env, ["--leader-election=false"]);
    await operator.leads();
    assert.ok(!server.requests.some((request) => request.includes("/leases")));
    operator.terminate();
    assert.equal(await operator.ended, 0);
  },
);
