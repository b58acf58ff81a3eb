import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import {
  makeAuthConfig,
  makeDirectory,
  makeKeyConfig,
  makeRecordingLog,
  makeSecret,
  nowMs,
  type TestDirectory,
} from "../../testing/auth/auth.ts";
import { MemoryNode } from "../../testing/service/memory-node.ts";
import type { AuthConfig } from "../config/index.ts";
import { toClusterId } from "../raft/index.ts";
import { Gate } from "../service/gate.ts";
import { ReadTurns } from "../service/index.ts";
import { type Auth, openAuth } from "./auth.ts";

interface Opening {
  readonly ownName: string;
  readonly secretFile: string;
  readonly atMs?: number;
  readonly change?: Partial<AuthConfig>;
}

function open(directory: TestDirectory, opening: Opening): Promise<Auth> {
  const { ownName, secretFile, atMs = nowMs, change = {} } = opening;
  const keys = [makeKeyConfig({ file: directory.write("tokens", makeSecret().secret) })];
  return openAuth({
    config: { ...makeAuthConfig(keys), ...change },
    peers: { secretFile, ownName },
    log: makeRecordingLog(),
    nowMs: () => atMs,
  });
}

const QUESTION = "history of a cluster";

/** `from` asks `to` something that is meant for `member`. */
function ask(from: Auth, to: Auth, member: string): string {
  try {
    const token = from.authorizer.mintQuestion(member, QUESTION);
    to.authorizer.authorizeQuestion(to.authorizer.authenticate(`Bearer ${token}`), QUESTION);
    return "allowed";
  } catch (error) {
    return Object(error).code ?? String(error);
  }
}

test("a question is for one member and for a minute", async () => {
  using directory = makeDirectory();
  const secretFile = directory.write("peers", makeSecret().secret);
  const first = await open(directory, { ownName: "node-1", secretFile });
  const second = await open(directory, { ownName: "node-2", secretFile });
  const late = await open(directory, { ownName: "node-2", secretFile, atMs: nowMs + 90_001 });
  assert.equal(ask(first, second, "node-2"), "allowed");
  assert.equal(ask(first, second, "node-3"), "TOKEN_INVALID");
  assert.equal(ask(first, late, "node-2"), "TOKEN_EXPIRED");
  const change = { tokenLifetimeMaxMs: 5_000 };
  const strict = await open(directory, { ownName: "node-1", secretFile, change });
  assert.equal(ask(strict, strict, "node-1"), "allowed");
  for (const auth of [first, second, late, strict]) auth.close();
});

test("members understand each other while the peer secret is rotated", async () => {
  using directory = makeDirectory();
  const [before, after] = [makeSecret().secret, makeSecret().secret];
  const files = ["peers-1", "peers-2"].map((name) => directory.write(name, before));
  const [secretFile = "", other = ""] = files;
  const first = await open(directory, { ownName: "node-1", secretFile });
  const second = await open(directory, { ownName: "node-2", secretFile: other });
  writeFileSync(secretFile, `${after}\n${before}\n`);
  await first.reload();
  assert.equal(ask(second, first, "node-1"), "allowed");
  assert.equal(ask(first, second, "node-2"), "TOKEN_INVALID", "it doesn't know the new one yet");
  writeFileSync(other, `${after}\n${before}\n`);
  await second.reload();
  assert.equal(ask(first, second, "node-2"), "allowed");
  writeFileSync(other, `${after}\n`);
  await second.reload();
  assert.equal(ask(first, second, "node-2"), "allowed");
  for (const auth of [first, second]) auth.close();
});

test("a question is for one cluster, though another has the same secret and names", async () => {
  using directory = makeDirectory();
  const secretFile = directory.write("peers", makeSecret().secret);
  const { authorizer, close } = await open(directory, { ownName: "node-1", secretFile });
  const node = new MemoryNode();
  const administrator = { identity: { subject: "anna", issuer: "here" }, deadlineMs: 1_000 };
  const ports = { authorizer, audit: null, turns: new ReadTurns() };
  const asking = new Gate(node, {
    ...ports,
    authorizer: { ...authorizer, authorize: () => undefined },
  });
  const token = asking.questionTo("node-1", "drain", administrator);
  const member = { identity: authorizer.authenticate(`Bearer ${token}`), deadlineMs: 1_000 };
  const gate = new Gate(node, ports);
  assert.equal(gate.nodeForQuestion(member, "drain"), node);
  assert.ok(node.identityNow !== null);
  node.identityNow = { ...node.identityNow, clusterId: toClusterId("f".repeat(32)) };
  assert.throws(() => gate.nodeForQuestion(member, "drain"), { code: "FORBIDDEN" });
  close();
});
