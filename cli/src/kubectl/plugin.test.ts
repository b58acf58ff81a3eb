import assert from "node:assert/strict";
import { createServer } from "node:https";
import { test } from "node:test";
import type { Command } from "commander";
import { createCa, issueCertificate, validForDays } from "../../../certificates/src/index.ts";
import { type Backend, startBackend } from "../../../client/testing/http/backend.ts";
import { listenOn } from "../../../tests/listen.test-kit.ts";
import { fakeKubectl, type Response, responsesFor, secret, store } from "../../testing/kubectl.ts";
import { exitCodes } from "../exit-codes.ts";
import { keepFresh } from "./connect.ts";
import { createPlugin } from "./plugin.ts";
import { PodForwards } from "./port-forward.ts";
import { rollOf } from "./restart.ts";

/** Starts a fake node that has one key and records the tokens that it receives. */
async function startNode(): Promise<{ readonly node: Backend; readonly tokens: string[] }> {
  const node = await startBackend("store-1");
  const tokens: string[] = [];
  node.behaviour = ({ headers }, response) => {
    tokens.push(headers.authorization ?? "");
    response.writeHead(200, { etag: '"1"', "x-kv-create-revision": "1", "x-kv-version": "1" });
    response.end("hello");
  };
  return { node, tokens };
}

function portOf({ url }: Backend): string {
  return new URL(url).port;
}

test("kubectl kv finds a store by name, leaves no child process running, and passes no secret as an argument", async () => {
  const { node, tokens } = await startNode();
  const { plugin, calls, running } = fakeKubectl(responsesFor(portOf(node)));
  const flags = ["-n", "shop", "--context", "prod"];
  const { code, out, err } = await plugin(["get", "store", "greeting", ...flags]);
  assert.deepEqual([code, out], [0, "hello"], err);
  assert.deepEqual(node.received, ["GET /v1/kv/greeting"]);
  const [, claims = ""] = (tokens[0] ?? "").split(".");
  assert.equal(JSON.parse(atob(claims)).sub, "kubectl-kv");
  assert.ok(calls().length >= 3);
  for (const call of calls()) {
    assert.match(call, /^--namespace=shop --context=prod /);
    assert.ok(!call.includes(secret) && !call.includes("eyJ"), call);
  }
  assert.deepEqual(running(), []);
});

test("kubectl kv users takes the store's name first, and keeps the two kinds of namespace apart", async () => {
  const node = await startBackend("store-1");
  const user = { name: "app", passwordIds: [], roles: ["reader"], namespace: "blue/" };
  const written: string[] = [];
  node.behaviour = ({ method }, response, body) => {
    if (method === "PUT") written.push(`${body}`);
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify(method === "PUT" ? user : { users: written.map(() => user) }));
  };
  const { plugin, calls, running } = fakeKubectl(responsesFor(portOf(node)));
  const flags = ["-n", "shop", "--key-namespace", "blue/", "--role", "reader"];
  const added = await plugin(["users", "add", "store", "app", ...flags]);
  assert.equal(added.code, 0, added.err);
  assert.deepEqual(node.received, ["GET /v1/users", "PUT /v1/users/app?create=true"]);
  const { passwords, ...fields } = JSON.parse(written.join());
  assert.deepEqual(fields, { roles: ["reader"], namespace: "blue/" });
  assert.match(passwords.join(), /^\$scrypt\$/);
  const password = added.out.trim();
  assert.ok(password !== "" && ![...written, ...calls()].join().includes(password));
  for (const call of calls()) assert.match(call, /^--namespace=shop /);
  const listed = await plugin(["users", "list", "store"]);
  assert.match(listed.out, /^app +0 +reader +blue\/ /m, listed.err);
  assert.deepEqual(running(), []);
});

test("kubectl kv doesn't wait for the browser that was opened for a sign-in to exit", async () => {
  const { plugin, running } = fakeKubectl({
    "get kvclusters": { opensBrowser: true, out: { ...store, status: {} } },
  });
  const { err } = await plugin(["restart", "store"]);
  const browsers = running();
  for (const browser of browsers) process.kill(Number(browser));
  assert.notDeepEqual(browsers, [], "the browser is still open");
  assert.match(err, /not expected: .*get statefulset/);
});

test("kubectl kv keeps its context and namespace if the kubeconfig changes meanwhile", async () => {
  const { node } = await startNode();
  const { plugin, calls } = fakeKubectl({
    ...responsesFor(portOf(node)),
    "config current-context": { out: "staging\n" },
  });
  const { code, err } = await plugin(["get", "store", "greeting"]);
  assert.equal(code, 0, err);
  const [, first, ...others] = calls();
  assert.match(first ?? "", /^--context=staging .* get kvclusters/);
  for (const call of others) assert.match(call, /^--namespace=shop --context=staging /);
});

test("kubectl kv names the kubectl context before it deletes keys or runs a benchmark", async () => {
  const { plugin } = fakeKubectl({
    ...responsesFor(1),
    "config current-context": { out: "staging\n" },
  });
  for (const [flags, context] of [
    [[], "staging"],
    [["--context", "prod"], "prod"],
  ] as const) {
    const words = ["delete", "store", "--all", ...flags];
    const { err } = await plugin(words, { isTerminal: true, stdin: "n\n" });
    assert.match(err, new RegExp(`every key of the KVCluster shop/store of ${context}\\?`));
  }
  const { err } = await plugin(["bench", "store"], { isTerminal: true, stdin: "n\n" });
  assert.match(err, /on the KVCluster shop\/store of staging .* through the API server/);
});

test("kubectl kv lock asks for -- before the command to run, so that the command's -n isn't taken as its own", async () => {
  const { plugin } = fakeKubectl(responsesFor(1));
  const command = ["kubectl", "delete", "pod", "a", "-n", "test"];
  const { code, err } = await plugin(["lock", "store", "job", ...command]);
  assert.equal(code, exitCodes.usage, err);
  assert.match(err, /put -- before the command: job -- kubectl …/);
});

test("kubectl kv uses the rights of a service account on request", async () => {
  const { node, tokens } = await startNode();
  const { plugin, calls } = fakeKubectl({
    ...responsesFor(portOf(node)),
    "create token app --audience=shop/store": { out: "of-the-account\n" },
  });
  const { code, err } = await plugin(["get", "store", "k", "--service-account", "app"]);
  assert.deepEqual([code, tokens], [0, ["Bearer of-the-account"]], err);
  assert.ok(!calls().some((call) => call.includes("secret")));
});

test("the token of a service account is replaced before it expires", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  const tokens = ["first", "second"];
  const getToken = await keepFresh(async () => tokens.shift() ?? assert.fail("it's away"));
  assert.equal(await getToken(), "first");
  for (const why of ["after a while", "the API server is away"]) {
    t.mock.timers.tick(1_800_000);
    assert.equal(await getToken(), "second", why);
  }
});

test("kubectl kv trusts the CA of a store with TLS, and no other", async (t) => {
  const issuer = await createCa("store", validForDays(1));
  const hosts = ["store-0", "store-1"].map((pod) => `${pod}.store-peers.shop.svc`);
  const pair = await issueCertificate(issuer, hosts, validForDays(1));
  const server = createServer(pair, (_request, response) => {
    response.writeHead(200, { etag: '"1"', "x-kv-create-revision": "1", "x-kv-version": "1" });
    response.end("hello");
  });
  const port = await listenOn(server);
  t.after(() => server.close());
  const other = await createCa("store", validForDays(1));
  for (const [ca, acceptPlainHttp, expected] of [
    [issuer.cert, false, "hello"],
    [other.cert, false, ""],
    // The pods haven't restarted since `acceptPlainHttp` was set, so `kv` must still use TLS.
    [issuer.cert, true, "hello"],
  ] as const) {
    const spec = { tls: { mode: "Secret", acceptPlainHttp } };
    const { plugin } = fakeKubectl({
      ...responsesFor(port),
      "get kvclusters.kvcluster.io store": { out: { ...store, spec } },
      "get configmap store-ca": { out: { data: { "ca.crt": ca } } },
      "get pods store-1 store-0": { out: "https https" },
    });
    const { out, err } = await plugin(["get", "store", "k", "--timeout", "5000"]);
    assert.equal(out, expected, err);
  }
});

test("kubectl kv uses plain HTTP while TLS is being turned on for a store", async () => {
  const { node } = await startNode();
  const spec = { tls: { mode: "Operator", acceptPlainHttp: true } };
  const { plugin } = fakeKubectl({
    ...responsesFor(portOf(node)),
    "get kvclusters.kvcluster.io store": { out: { ...store, spec } },
    "get pods store-1 store-0": { out: "" },
  });
  const { out, err } = await plugin(["get", "store", "k"]);
  assert.equal(out, "hello", err);
});

function forbidden(what: string): Response {
  return {
    err: `Error from server (Forbidden): ${what} is forbidden: User "ann" cannot do this\n`,
  };
}

function missing(what: string): Response {
  return {
    err: `Error from server (NotFound): ${what} not found\n`,
  };
}

test("the errors of kubectl kv name what is missing and how to fix it", async () => {
  const responses = responsesFor(1);
  const cases: readonly (readonly [Record<string, Response>, number, RegExp])[] = [
    [
      {
        "get kvclusters.kvcluster.io store": missing('kvclusters.kvcluster.io "store"'),
        "get kvclusters.kvcluster.io --output=name": { out: "kvcluster.kvcluster.io/shop\n" },
      },
      exitCodes.notFound,
      /no such KVCluster: store \(there are shop; -n names another namespace\)/,
    ],
    [
      {
        "get kvclusters": { err: 'error: the server doesn\'t have a resource type "kvclusters"' },
      },
      exitCodes.error,
      /has no KVClusters: install the operator/,
    ],
    [
      { ...responses, "get secret store-auth": forbidden('secrets "store-auth"') },
      exitCodes.notAllowed,
      /User "ann" cannot.*--service-account NAME/s,
    ],
    [
      { ...responses, "port-forward": forbidden('pods "store-1"') },
      exitCodes.notAllowed,
      /pods "store-1" is forbidden/,
    ],
    [
      { ...responses, "port-forward": missing('pods "store-1"') },
      exitCodes.unavailable,
      /pods "store-1" not found/,
    ],
    [
      { ...responses, "get secret store-auth": missing('secrets "store-auth"') },
      exitCodes.error,
      /secrets "store-auth" not found/,
    ],
    [
      {
        ...responses,
        "get kvclusters.kvcluster.io store": { out: { metadata: store.metadata } },
      },
      exitCodes.error,
      /store has no members yet: kubectl describe kvcluster store --namespace=shop/,
    ],
  ];
  for (const [given, expected, message] of cases) {
    const { plugin, running } = fakeKubectl(given);
    const { code, err } = await plugin(["get", "store", "k"]);
    assert.equal(code, expected, err);
    assert.match(err, message);
    assert.deepEqual(running(), []);
  }
  const { code, err } = await fakeKubectl({}).plugin(["status", "a"], { env: { PATH: "/none" } });
  assert.deepEqual([code, err], [exitCodes.error, "kv: kubectl isn't in PATH\n"]);
});

test("kubectl kv ignores member names in the status that aren't valid pod names", async () => {
  const names = ["--server=https://a.test", "../../../tmp/a", "store-1"];
  const status = { leader: names[0], members: names.map((name) => ({ name })) };
  const { plugin, calls } = fakeKubectl({
    // Without credentials, the command would end before the port forward has started.
    ...responsesFor(1),
    "get kvclusters.kvcluster.io store": { out: { ...store, status } },
    "port-forward": forbidden("pods"),
  });
  await plugin(["get", "store", "k"]);
  const opened = calls().flatMap((call) => /port-forward \S+/.exec(call) ?? []);
  assert.deepEqual(opened, ["port-forward pod/store-1"]);
});

test("kubectl kv restart waits until all pods are new", async () => {
  const statefulSet = (generation: number, updatedReplicas: number) => ({
    metadata: { generation: 2 },
    spec: { replicas: 3 },
    status: { observedGeneration: generation, updatedReplicas, readyReplicas: 3 },
  });
  assert.equal(rollOf(statefulSet(1, 3)).isDone, false, "the stats are of the old pods");
  assert.equal(rollOf(statefulSet(2, 2)).isDone, false);
  const owned = { "get statefulset store --output=jsonpath": { out: "KVCluster" } };
  const { plugin, calls } = fakeKubectl({
    ...responsesFor(1),
    ...owned,
    "rollout restart statefulset/store": { out: "restarted" },
    "get statefulset store": {
      firstErr: "Error from server (ServiceUnavailable): apiserver is shutting down",
      out: statefulSet(2, 3),
    },
  });
  const { code, out, err } = await plugin(["restart", "store"]);
  assert.deepEqual([code, out], [0, "restarted 3 pods\n"], err);
  assert.ok(calls().some((call) => call.includes("rollout restart")));

  const spec = { updatePolicy: { pause: true } };
  const paused = fakeKubectl({
    ...owned,
    "get kvclusters.kvcluster.io store": { out: { ...store, spec } },
    "rollout restart": { out: "restarted" },
  });
  assert.match((await paused.plugin(["restart", "store"])).out, /^spec.updatePolicy.pause is true/);

  const taken = fakeKubectl({ ...responsesFor(1), "get statefulset store": { out: "" } });
  assert.match((await taken.plugin(["restart", "store"])).err, /isn't this KVCluster's/);
  assert.ok(!taken.calls().some((call) => call.includes("rollout")));
});

test("no subcommand's option collides with a global option of kubectl kv", () => {
  const program = createPlugin(process, new PodForwards());
  const flagsOf = ({ options }: Command): string[] =>
    options.flatMap(({ short, long }) => [short, long].filter((flag) => flag !== undefined));
  const taken = new Set(flagsOf(program));
  const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];
  for (const command of program.commands.flatMap(all)) {
    const lost = flagsOf(command).filter((flag) => taken.has(flag));
    assert.deepEqual(lost, [], command.name());
  }
});

test("the help of kubectl kv fits a terminal and names the cluster in each command", async () => {
  const { plugin } = fakeKubectl({});
  const { code, out } = await plugin(["--help"]);
  assert.equal(code, 0);
  assert.match(out, /^Usage: kubectl kv \[options\] <command> <cluster> /);
  assert.match(out, /^ {2}get \[key\] +print a value$/m);
  assert.match((await plugin(["get", "--help"])).out, /^Usage: kubectl kv get .*<cluster> \[key\]/);
  assert.deepEqual(
    out.split("\n").filter((line) => line.length > 80),
    [],
  );
});
