/** Users on three real nodes whose tokens last 8 s, with etcdctl, the client library and `kv`. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { type ClientHttp2Session, connect } from "node:http2";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { KVStoreClient } from "@kvcluster/client";
import {
  AuthenticateRequest,
  AuthenticateResponse,
  type Message,
  StatusRequest,
  StatusResponse,
} from "@kvcluster/protocol/etcd";
import { kv } from "../../../cli/testing/cli.ts";
import { TestCall } from "../../../node/testing/api/grpc/etcd.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { DEADLINE, shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const directory = makeDirectory();

async function users(cluster: TestCluster, ...args: readonly string[]): Promise<string> {
  const endpoints = cluster.nodes.map((node) => node.clientAddress).join(",");
  const env = { KV_ENDPOINTS: endpoints, KV_TOKEN: await cluster.adminToken() };
  const { code, out, err } = await kv(["users", ...args], { env, stdin: "pass:wörd\n" });
  assert.equal(code, 0, err);
  return out.trim();
}

const auth = { loginLifetimeMs: 8000, clockSkewMs: 0 };
const onShared = shareCluster({ servesEtcd: true, settings: { auth, audit: { file: "-" } } });

function etcdctlAs(cluster: TestCluster, user: string) {
  const endpoints = cluster.nodes.map(({ etcdAddress }) => etcdAddress).join(",");
  const env = { PATH: process.env["PATH"], ETCDCTL_ENDPOINTS: endpoints, ETCDCTL_USER: user };
  return {
    run: async (...args: string[]) => (await promisify(execFile)("etcdctl", args, { env })).stdout,
    start: (t: TestContext, ...args: string[]) => {
      const started = { child: spawn("etcdctl", args, { env }), output: "", errors: "" };
      started.child.stdout.on("data", (text) => (started.output += text));
      started.child.stderr.on("data", (text) => (started.errors += text));
      t.after(() => started.child.kill());
      return started;
    },
  };
}

function connectTo(cluster: TestCluster, t: TestContext, node = 0) {
  const session: ClientHttp2Session = connect(`http://${cluster.nodes[node]?.etcdAddress}`);
  t.after(() => session.destroy());
  const call = <A, B>(method: string, token: string, codecs: [Message<A>, Message<B>]) => {
    const headers = { ":method": "POST", "content-type": "application/grpc", token };
    return new TestCall(
      session.request({ ...headers, ":path": `/etcdserverpb.${method}` }),
      codecs,
    );
  };
  return {
    logIn: async (name: string, password: string) => {
      const login = call("Auth/Authenticate", "stale", [AuthenticateRequest, AuthenticateResponse]);
      const response = await login.send({ name, password }).end().next();
      return { token: response?.token ?? "", ...(await login.ended) };
    },
    statusWith: async (token: string) => {
      const status = call("Maintenance/Status", token, [StatusRequest, StatusResponse]);
      await status.send({}).end().next();
      return (await status.ended).status;
    },
  };
}

test(
  "a login token stays valid past its TTL while it's in use, but its streams end when the user is removed",
  DEADLINE,
  onShared(async (cluster, t) => {
    const app = await users(cluster, "add", "app", "--prefix", "app/");
    const etcdctl = etcdctlAs(cluster, `app:${app}`);
    const lease = /lease (\w+)/.exec(await etcdctl.run("lease", "grant", "15"))?.[1] ?? "";
    const renewer = etcdctl.start(t, "lease", "keep-alive", lease);
    const watcher = etcdctl.start(t, "watch", "--prefix", "--rev=1", "app/");
    await etcdctl.run("put", "--lease", lease, "app/a", "early");
    await eventually("both streams are open", () => {
      assert.equal(
        watcher.child.exitCode ?? renewer.child.exitCode,
        null,
        watcher.errors + renewer.errors,
      );
      return watcher.output !== "" && renewer.output !== "";
    });
    const [own, other] = [connectTo(cluster, t), connectTo(cluster, t, 1)];
    const idle = await other.logIn("app", app);
    const { token } = await own.logIn("app", app);
    const endsAtMs = Date.now() + 1.25 * auth.loginLifetimeMs;
    await eventually(
      "the lifetime has passed",
      async () => (await own.statusWith(token)) === 0 && Date.now() > endsAtMs,
    );
    assert.deepEqual([await other.statusWith(token), await own.statusWith(idle.token)], [0, 16]);
    assert.equal(await own.statusWith(token.replace("eyJ", "eyK")), 16);
    assert.equal((await other.logIn("app", idle.token)).status, 3);
    renewer.output = "";
    await etcdctl.run("put", "app/b", "late");
    await eventually(
      "both streams continue",
      () => watcher.output.includes("late") && renewer.output.includes("keepalived"),
    );

    await users(cluster, "remove", "app");
    await eventually("the token is rejected", async () => (await own.statusWith(token)) === 16);
    await eventually("the watch has ended", () => watcher.child.exitCode !== null);
    await eventually("the renewals have ended", () =>
      renewer.errors.includes("authentication failed"),
    );
    await assert.rejects(etcdctl.run("get", "app/b"), /InvalidArgument.*authentication failed/);
  }),
);

test(
  "the client and kv log in, and the client follows a rotation of its password file",
  DEADLINE,
  onShared(async (cluster, t) => {
    const endpoints = cluster.nodes.map((node) => node.clientAddress).join(",");
    const first = await users(cluster, "add", "web", "--prefix", "web/");
    const web = [first, await users(cluster, "rotate", "web")] as const;
    const passwordFile = join(directory, "password");
    writeFileSync(passwordFile, `${web[0]}\n`);
    const client = new KVStoreClient({ endpoints, auth: { user: "web", passwordFile } });
    t.after(() => client.close());
    await assert.rejects(client.get("web/a", { signal: AbortSignal.abort() }), { code: "ABORTED" });
    await client.set("web/a", "1");
    await assert.rejects(client.get("app/a"), { code: "FORBIDDEN" });
    const env = { KV_ENDPOINTS: endpoints, KV_USER: "web", KV_PASSWORD: web[0] };
    assert.equal((await kv(["get", "web/a"], { env })).out, "1");
    writeFileSync(passwordFile, web[1]);
    await users(cluster, "retire", "web");
    for (const { clientAddress } of cluster.nodes) {
      await eventually("the old password is rejected", async () =>
        (await kv(["get", "web/a", "--endpoints", clientAddress], { env })).err.includes(
          "LOGIN_FAILED",
        ),
      );
    }
    await client.set("web/a", "2");
    assert.equal((await kv(["get", "web/a", "--password-file", passwordFile], { env })).out, "2");
    const shell = await kv(["shell", "--password-file", passwordFile], {
      env,
      stdin: "get web/a\n",
    });
    assert.equal(shell.code, 0, shell.err);
    const log = () => cluster.nodes.map((node) => node.log()).join("");
    await eventually("both outcomes are audited", () =>
      [
        ["login", "web", "OK"],
        ["login", "web", "LOGIN_FAILED"],
      ].every((words) =>
        log()
          .split("\n")
          .some((line) => words.every((word) => line.includes(`"${word}"`))),
      ),
    );
    assert.ok(web.every((password) => !log().includes(password)));
  }),
);

test(
  "500 clients can log in at once while passwords are being guessed from their address",
  DEADLINE,
  onShared(async (cluster, t) => {
    const fleet = await users(cluster, "add", "fleet");
    const attacker = connectTo(cluster, t);
    const guesses = Array.from({ length: 100 }, (_, at) => attacker.logIn("fleet", `guess ${at}`));
    const logins = Array.from({ length: 500 }, () => connectTo(cluster, t).logIn("fleet", fleet));
    const statuses = async (all: typeof logins) =>
      new Set((await Promise.all(all)).map(({ status }) => status));
    assert.deepEqual(await statuses(logins), new Set([0]));
    const rejections = await Promise.all(guesses);
    assert.ok(rejections.every(({ token }) => token === ""));
    assert.ok(rejections.some(({ status }) => status === 3));
    assert.ok(rejections.some(({ text }) => text.includes("too many requests")));
  }),
);

test(
  "a user without grants gets the status, and the etcd URL of every member",
  DEADLINE,
  onShared(async (cluster) => {
    await users(cluster, "add", "guest", "--password-stdin");
    const etcdctl = etcdctlAs(cluster, "guest:pass:wörd");
    const status = JSON.parse(await etcdctl.run("endpoint", "status", "--cluster", "-w", "json"));
    assert.deepEqual(
      status.map(({ Endpoint }: { Endpoint: string }) => Endpoint).sort(),
      cluster.nodes.map(({ etcdAddress }) => `http://${etcdAddress}`).sort(),
    );
  }),
);
