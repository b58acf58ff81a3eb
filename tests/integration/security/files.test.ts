/**
 * Tests files and settings that an attacker has tampered with. The node must reject an invalid
 * secret or policy file by its name, without printing its contents and without hanging.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readSecretFile, readTextFile } from "../../../node/src/auth/auth-files.ts";
import { grantsOfPolicies, parsePolicies } from "../../../node/src/auth/policies/policies.ts";
import { ConfigError, loadConfig } from "../../../node/src/config/index.ts";
import { loadKeyRing, parseKeyRing } from "../../../node/src/crypto/key-ring.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { TestCluster } from "../harness/cluster.test-kit.ts";
import { type Secrets, type Settings, TestNode } from "../harness/node.test-kit.ts";
import { DEADLINE } from "./target.test-kit.ts";

const directory = makeDirectory();

function inDirectory(name: string): string {
  return join(directory, name);
}

/** Creates every kind of file that isn't a usable secret, and returns their paths by kind. */
function hostileFiles(): Readonly<Record<string, string>> {
  const text = "correct-horse-battery-staple-correct-horse-battery";
  mkdirSync(inDirectory("directory"), { mode: 0o700 });
  execFileSync("mkfifo", ["-m", "0600", inDirectory("pipe")]);
  symlinkSync(inDirectory("loop"), inDirectory("loop"));
  symlinkSync("/dev/zero", inDirectory("endless"));
  symlinkSync(inDirectory("nothing"), inDirectory("dangling"));
  const write = (name: string, content: string | Uint8Array, mode: number): void => {
    writeFileSync(inDirectory(name), content);
    chmodSync(inDirectory(name), mode);
  };
  write("open", text, 0o644);
  write("writable", text, 0o622);
  write("of-the-group", "policies: []", 0o664);
  write("huge", Buffer.alloc(10_000_000, "x"), 0o600);
  symlinkSync(inDirectory("open"), inDirectory("link-to-open"));
  const names = ["directory", "pipe", "loop", "endless", "dangling", "open", "huge"];
  return Object.fromEntries(
    [...names, "writable", "of-the-group", "link-to-open"].map((name) => [name, inDirectory(name)]),
  );
}

const hostile = hostileFiles();

/** Asserts that an error names the file and doesn't reveal its contents. */
function assertRejection(error: unknown, path: string): true {
  assert.ok(error instanceof Error);
  assert.ok(error.message.includes(path), error.message);
  assert.doesNotMatch(error.message, /correct-horse/);
  return true;
}

test(
  "a secret that isn't a private regular file is rejected without blocking",
  DEADLINE,
  async () => {
    for (const [what, path] of Object.entries(hostile)) {
      await assert.rejects(readSecretFile(path), (error) => assertRejection(error, path), what);
      assert.throws(
        () => loadKeyRing(path),
        (error) => assertRejection(error, path),
        what,
      );
    }
    const never = ["directory", "pipe", "loop", "endless", "dangling", "huge"];
    for (const what of [...never, "writable", "of-the-group"]) {
      const path = hostile[what] ?? "";
      await assert.rejects(readTextFile(path), (error) => assertRejection(error, path), what);
    }
  },
);

test(
  "a node with an unusable secret file fails to start and names the file",
  DEADLINE,
  async (t) => {
    const cluster = new TestCluster({ nodes: 0 });
    t.after(() => cluster.destroy());
    const { secrets } = cluster;
    const pipe = hostile["pipe"] ?? "";
    const policiesFile = hostile["of-the-group"] ?? "";
    const bad: readonly (readonly [Secrets, Settings])[] = [
      [{ ...secrets, tokenSecret: hostile["open"] ?? "" }, {}],
      [{ ...secrets, peerSecret: pipe }, {}],
      [{ ...secrets, keyRing: pipe }, {}],
      [secrets, { auth: { policiesFile } }],
    ];
    const running = bad.map(async ([given, settings], i) => {
      const name = `node-${i + 1}`;
      const node = await TestNode.make({
        name,
        directory: join(cluster.directory, name),
        secrets: given,
        peerTls: await cluster.peers.issue(name),
        settings,
      });
      node.start();
      t.after(() => node.destroy());
      assert.deepEqual(await node.ends(), { code: 2, signal: null }, node.logTail());
      assert.match(node.log(), /kvcluster-tmp-\w+\/(open|pipe|of-the-group)/);
      assert.doesNotMatch(node.log(), /correct-horse/);
    });
    await Promise.all(running);
  },
);

function policy(match: string, more = ""): string {
  return `policies: [{ name: p, match: ${match}, grants: [{ prefix: a, verbs: [read] }] ${more}}]`;
}

test("a policies file is rejected if it has prototype keys, an alias bomb or custom YAML tags", () => {
  const bomb = ["a: &a [x,x,x,x,x,x,x,x,x,x]"];
  for (const [i, name] of [..."bcdefghij"].entries()) {
    const before = "abcdefghi"[i];
    bomb.push(`${name}: &${name} [${Array(10).fill(`*${before}`).join(",")}]`);
  }
  const bad: Readonly<Record<string, string>> = {
    "an alias bomb": `${bomb.join("\n")}\npolicies: *j`,
    "a prototype of the file": `__proto__: { policies: [] }`,
    "a prototype of a policy": policy("{ iss: i }", ", __proto__: { x: 1 }"),
    "a constructor": `${policy("{ iss: i }")}\nconstructor: { prototype: { polluted: true } }`,
    "a function": policy("{ iss: !!js/function 'function () {}' }"),
    "a key twice": `policies: []\npolicies: []`,
    "two documents": `policies: []\n---\npolicies: []`,
    "a merge of fields": `x: &x { name: q }\npolicies: [{ <<: *x }]`,
    "no issuer": policy("{ sub: alice }"),
    "any issuer": policy('{ iss: "*" }'),
    "deep nesting": "[".repeat(100_000),
  };
  for (const [what, text] of Object.entries(bad)) {
    assert.throws(() => parsePolicies(text, "policies.yaml"), /policies\.yaml/, what);
    assert.equal(Reflect.get({}, "polluted"), undefined);
  }
  const proto = parsePolicies(policy("{ iss: i, __proto__: x }"), "policies.yaml");
  assert.deepEqual(grantsOfPolicies(proto, { iss: "i" }), [], "an own claim, which nobody has");
  const inherited = parsePolicies(policy('{ iss: i, toString.name: "toString" }'), "p");
  assert.deepEqual(grantsOfPolicies(inherited, { iss: "i" }), [], "what is inherited is no claim");
});

test("a malicious key ring file is rejected, and the error reveals no key", () => {
  const key = Buffer.alloc(32, "k1").toString("base64");
  const bad = [
    `{"version":1,"id":"r","active":"__proto__","keys":{"k":"${key}"}}`,
    `{"version":1,"id":"r","active":"k","keys":{"k":"${key}"},"__proto__":{}}`,
    `{"version":1,"id":"r","active":"k","keys":{"k":"${key}","k":"${key}"}}`,
    `{"version":1,"id":"../../etc","active":"k","keys":{"k":"${key}"}}`,
    `{"version":1,"id":"r","active":"k","keys":{"k":"${key.slice(1)}"}}`,
    `{"version":1,"id":"r","active":"k","keys":["${key}"]}`,
    `a: &a "${key}"\nversion: 1\nid: r\nactive: k\nkeys: { k: *a }`,
    `version: 1\nkeys: { k: ${key}\n`,
  ];
  for (const text of bad) {
    assert.throws(
      () => parseKeyRing(text, "ring"),
      (error) => error instanceof Error && !error.message.includes(key.slice(4, 20)),
      text,
    );
  }
});

test("the configuration rejects prototype pollution and malformed numbers", () => {
  const read = (argv: readonly string[], env: Record<string, string>, file: string): unknown =>
    loadConfig({ argv: ["--config", "node.yaml", ...argv], env, readFile: () => file });
  const attempts: readonly Parameters<typeof read>[] = [
    [[], {}, "__proto__: { logLevel: debug }"],
    [[], {}, "limits: { __proto__: { keyBytesMax: 1 } }"],
    [[], {}, "constructor: { prototype: { polluted: true } }"],
    [["--__proto__.polluted", "1"], {}, "{}"],
    [["--constructor.prototype.polluted=1"], {}, "{}"],
    [[], { KVCLUSTER___PROTO___POLLUTED: "1" }, "{}"],
    [["--limits.keyBytesMax", "1e3"], {}, "{}"],
    [["--limits.keyBytesMax", "0x10"], {}, "{}"],
    [["--limits.keyBytesMax", "-1"], {}, "{}"],
    [["--limits.keyBytesMax", "9007199254740993"], {}, "{}"],
  ];
  for (const attempt of attempts) {
    assert.throws(() => read(...attempt), ConfigError);
    assert.equal(Reflect.get({}, "polluted"), undefined);
    assert.equal(Reflect.get({}, "logLevel"), undefined);
  }
});
