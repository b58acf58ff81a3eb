import assert from "node:assert/strict";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { type Backend, reject, startBackend, until } from "../../../client/testing/http/backend.ts";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";
import { runCli } from "../program.ts";

/** Starts a fake node that has one key, `a`, and accepts every write. */
async function startStore(): Promise<Backend & { readonly tokens: unknown[] }> {
  const node = await startBackend("a");
  const tokens: unknown[] = [];
  const missing = reject("KEY_NOT_FOUND", { status: 404, retryable: false });
  node.behaviour = (request, response, body) => {
    tokens.push(request.headers.authorization);
    if (request.method === "PUT") response.end('{"revision":1,"created":true}');
    else if (request.url?.startsWith("/v1/kv/a") !== true) missing(request, response, body);
    else {
      const headers = { etag: '"1"', "x-kv-create-revision": "1", "x-kv-version": "1" };
      response.writeHead(200, headers).end("value of a");
    }
  };
  return Object.assign(node, { tokens });
}

test("kv shell runs the lines of standard input as commands, and stops at the first failure", async () => {
  const node = await startStore();
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t" };
  const lines = ["# a comment", "", "kv put 'a b' \"1\"", "get a", "get b", "put c 1"];
  const { code, out, err } = await kv(["shell"], { env, stdin: lines.join("\n") });
  assert.equal(code, exitCodes.notFound);
  assert.equal(out, "created at revision 1\nvalue of a");
  assert.match(err, /no such key: b\nkv: stopped at line 5\n$/);
  assert.deepEqual(node.received, ["PUT /v1/kv/a%20b", "GET /v1/kv/a", "GET /v1/kv/b"]);
});

test("a command in kv shell can't read the following commands from standard input", async () => {
  const node = await startStore();
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t" };
  const { code, err } = await kv(["shell"], { env, stdin: "put a -\nput b 1" });
  assert.equal(code, exitCodes.usage);
  assert.match(err, /use @FILE/);
  assert.deepEqual(node.received, []);
});

test("a shell command for another cluster doesn't get the shell's token", async () => {
  const [here, elsewhere] = [await startStore(), await startStore()];
  const file = join(makeDirectory(), "token");
  writeFileSync(file, "secret");
  const flags = ["--endpoints", here.url, "--token-file", file];
  const stdin = `get a\nget a --endpoints ${elsewhere.url}`;
  const { code, err } = await kv([...flags, "shell"], { stdin });
  assert.equal(code, exitCodes.ok, err);
  assert.deepEqual([here.tokens, elsewhere.tokens], [["Bearer secret"], [undefined]]);
});

/** Simulates a user at a terminal, who types whenever the shell shows its prompt. */
function openTerminal(env: NodeJS.ProcessEnv): {
  readonly type: (text: string) => void;
  readonly shows: (text: string) => Promise<void>;
  readonly ended: Promise<number>;
} {
  const terminal = { isTTY: true, columns: 80 };
  const stdin = Object.assign(new PassThrough(), { isTTY: true });
  const stdout = Object.assign(new PassThrough(), terminal);
  const stderr = Object.assign(new PassThrough(), terminal);
  let shown = "";
  for (const stream of [stdout, stderr]) {
    stream.on("data", (chunk: Buffer) => {
      shown += chunk.toString();
    });
  }
  return {
    type: (text) => {
      shown = "";
      stdin.write(text);
    },
    shows: (text) => until(`the terminal shows ${text}`, () => shown.includes(text)),
    ended: runCli(["shell"], { stdin, stdout, stderr, env: { ...env, NO_COLOR: "1" } }),
  };
}

test("the prompt names the cluster, completes words and keeps what was typed", async () => {
  const node = await startStore();
  const directory = makeDirectory();
  const config = join(directory, "config.json");
  const contexts = { prod: { endpoints: node.url } };
  writeFileSync(config, JSON.stringify({ current: "prod", contexts }), { mode: 0o600 });
  const { type, shows, ended } = openTerminal({ KV_CONFIG: config });
  await shows("prod> ");
  type("ge\t");
  await shows("get ");
  type("a\r");
  await shows("value of a");
  await shows("prod> ");
  type("  put password x\r");
  await shows("created");
  type("get b\x03");
  await shows("prod> ");
  type("\x1b[A\r");
  await shows("created");
  type("\x04");
  assert.equal(await ended, exitCodes.ok);
  const history = join(directory, "history");
  assert.equal(statSync(history).mode & 0o777, 0o600);
  assert.equal(readFileSync(history, "utf8"), "get a\n");
});

test("kv shell keeps its context when another terminal switches the current one", async () => {
  const [dev, prod] = [await startStore(), await startStore()];
  const config = join(makeDirectory(), "config.json");
  const contexts = { dev: { endpoints: dev.url }, prod: { endpoints: prod.url } };
  const choose = (current: string): void =>
    writeFileSync(config, JSON.stringify({ current, contexts }), { mode: 0o600 });
  choose("dev");
  const { type, shows, ended } = openTerminal({ KV_CONFIG: config });
  await shows("dev> ");
  choose("prod");
  type("get a\r");
  await shows("value of a");
  await shows("dev> ");
  type("context use prod\r");
  await shows("prod> ");
  type("exit\r");
  assert.equal(await ended, exitCodes.ok);
  assert.deepEqual([dev.received, prod.received], [["GET /v1/kv/a"], []]);
});

test("Ctrl-C ends the command and not the shell", async () => {
  const node = await startStore();
  const response = node.behaviour;
  node.behaviour = () => undefined;
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_CONFIG: join(makeDirectory(), "config") };
  const { type, shows, ended } = openTerminal(env);
  await shows("> ");
  type("get a\r");
  await node.gotRequests(1);
  process.emit("SIGINT");
  await shows("> ");
  node.behaviour = response;
  type("get a\r");
  await shows("value of a");
  type("exit\r");
  assert.equal(await ended, exitCodes.ok);
});

test("kv shell asks for the confirmation of a deletion at its prompt", async () => {
  const node = await startStore();
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_CONFIG: join(makeDirectory(), "config") };
  const { type, shows, ended } = openTerminal(env);
  await shows("> ");
  type("delete --all\r");
  await shows("[y/N] ");
  type("n\r");
  await shows("nothing was changed");
  type("exit\r");
  await ended;
  assert.deepEqual(node.received, []);
});
