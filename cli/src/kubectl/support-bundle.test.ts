import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { fakeKubectl, responsesFor, secret } from "../../testing/kubectl.ts";
import { redactObject, redactText } from "./redaction.ts";

/** A sample token and private key, which redaction must remove. */
const TOKEN = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2lnbmF0dXJl";
const PRIVATE_KEY = "-----BEGIN PRIVATE KEY-----\nTUlJRXZR\n-----END PRIVATE KEY-----";

/** Texts in which users or programs leak secrets, each with the part that must be removed. */
const leaks: readonly (readonly [text: string, hidden: string])[] = [
  [`{"msg":"rejected","token":"abcdefgh12345"}`, "abcdefgh12345"],
  [`Authorization: Bearer abcdefgh12345`, "abcdefgh12345"],
  [`got ${TOKEN} from ann`, "c2lnbmF0dXJl"],
  [`key: ${PRIVATE_KEY}`, "TUlJRXZR"],
  ["url: https://ann:hunter2222@backups.test/store.kvsnap", "hunter2222"],
  ["url: https://backups.test/store.kvsnap?X-Amz-Signature=abcdefgh", "abcdefgh"],
  ["started with password=hunter2222", "hunter2222"],
  [`hash $2a$10$${"a./".repeat(17)}zz`, "zz"],
  ["started with password=hunter2", "hunter2"],
  ['password: "correct horse battery"', "battery"],
  [String.raw`{"msg":"got {\"password\":\"hunter2222\"}"}`, "hunter2222"],
  ["AWS_SECRET_ACCESS_KEY=abcdefgh12345", "abcdefgh12345"],
  ["token: /abcDEFGH12345", "abcDEFGH12345"],
  ["url: postgres://ann:hunter/2222@db.test/store", "hunter/2222"],
  [`derived from ${secret}`, secret],
];

test("redaction removes what looks like a secret, and keeps diagnostic text", () => {
  for (const [text, hidden] of leaks) {
    const redacted = redactText(text, [secret]);
    assert.ok(!redacted.includes(hidden), redacted);
    assert.match(redacted, /\[removed\]/);
  }
  for (const text of [
    "secretFile: /etc/kvcluster/secrets/auth/jwt-secret",
    'kvcluster_auth_failures_total{reason="token"} 3',
    '{"level":"warn","msg":"the token expired","subject":"ann"}',
    "GET http://store-0.store-peers.shop.svc:5000/v1/cluster",
  ]) {
    assert.equal(redactText(text, [secret]), text);
  }
  const env = [
    { name: "PASSWORD", value: "x" },
    { name: "FROM", valueFrom: { fieldRef: {} } },
  ];
  const copies = { "kapp.k14s.io/original": '{"a":1}', "objectset.rio.cattle.io/applied": "H4sIx" };
  const annotations = {
    "kubectl.kubernetes.io/last-applied-configuration": "x",
    ...copies,
    team: "a",
  };
  const object = { kind: "Pod", metadata: { annotations, managedFields: [] }, env, args: ["x"] };
  assert.deepEqual(redactObject([object, { kind: "Secret", data: { a: "x" } }]), [
    {
      kind: "Pod",
      metadata: { annotations: { team: "a" } },
      env: [{ name: "PASSWORD", value: "[removed]" }, env[1]],
      args: "[removed]",
    },
    { kind: "Secret", data: "[removed]" },
  ]);
});

test("redaction is fast even for adversarial input", () => {
  const before = process.threadCpuUsage();
  for (const part of ["a://a:", "token:", 'password="', "eyJ-", "-----BEGIN PRIVATE KEY-----"]) {
    redactText(part.repeat(20_000), []);
  }
  const { user, system } = process.threadCpuUsage(before);
  assert.ok(user + system < 5_000_000, `${user + system} µs of CPU time`);
});

test("a support bundle contains no secret, and lists what couldn't be collected", async () => {
  const node = await startBackend("store-1");
  const encoded = btoa(`${secret}\n`);
  const log = [encoded, ...leaks.map(([text]) => text)].join("\n");
  const container = { env: [{ name: "A", value: secret }], command: ["x", secret] };
  const annotations = { "kubectl.kubernetes.io/last-applied-configuration": secret };
  const pods = { items: [{ metadata: { name: "o", namespace: "sys", annotations }, container }] };
  const about = (name: string): object => ({ involvedObject: { name }, message: `about ${name}` });
  const { plugin, calls } = fakeKubectl({
    ...responsesFor(new URL(node.url).port),
    "get pods --selector=kvcluster.io/cluster in (store) --output=name": { out: "pod/store-2\n" },
    "logs store-0 --all-containers --ignore-errors": { out: log },
    logs: { out: "ready" },
    "get events": { out: { items: [about("data-store-0"), about("stores"), about("billing")] } },
    "get pods": { out: pods },
    "get networkpolicies": { err: "Error from server (Forbidden): networkpolicies" },
    get: { out: { items: [] } },
    version: { out: { serverVersion: {} } },
  });
  const directory = makeDirectory();
  const file = join(directory, "bundle.tar.gz");
  const { code, err } = await plugin(["support-bundle", "store", file]);
  assert.equal(code, 0, err);
  assert.equal(statSync(file).mode & 0o777, 0o600);
  const all = execFileSync("tar", ["-xzOf", file]).toString();
  for (const [, hidden] of leaks) assert.ok(!all.includes(hidden), hidden);
  assert.ok(!all.includes(encoded.slice(0, 80)));
  assert.match(all, /about data-store-0/);
  assert.doesNotMatch(all, /about (stores|billing)/);
  assert.match(all, /^objects\/networkpolicies.yaml: Error from server \(Forbidden\)/m);
  const asked = calls().filter((call) => /\bsecrets?\b/.test(call));
  assert.ok(asked.length <= 1 && asked.every((call) => call.includes("get secret store-auth")));
  const longLog = calls().find((call) => call.includes("logs store-0"));
  assert.equal(longLog?.match(/--request-timeout=\d+s/g)?.at(-1), "--request-timeout=240s");
  const names = execFileSync("tar", ["-tzf", file]).toString();
  assert.match(names, /\/logs\/store-0.log\n/);
  assert.match(names, /\/logs\/store-2.log\n/, "it isn't a member yet");
  assert.match(names, /\/nodes\/store-1.metrics.txt\n/);

  const again = await plugin(["support-bundle", "store", file]);
  assert.match(again.err, /EEXIST/, "an older bundle stays");
});

test("a canceled support bundle leaves no files behind", async (t) => {
  const node = await startBackend("store-1");
  node.behaviour = () => void process.emit("SIGINT", "SIGINT");
  const { plugin, running } = fakeKubectl({
    ...responsesFor(new URL(node.url).port),
    get: { out: { items: [] } },
    version: { out: {} },
  });
  const directory = makeDirectory();
  const usual = tmpdir();
  process.env["TMPDIR"] = directory;
  t.after(() => {
    process.env["TMPDIR"] = usual;
  });
  const { code, err } = await plugin(["support-bundle", "store", join(directory, "bundle.tar.gz")]);
  assert.deepEqual([code, err], [1, "kv: stopped by SIGINT\n"]);
  assert.deepEqual([readdirSync(directory), running()], [[], []]);
});

test("a support bundle of a store that can't be reached has no secret either", async () => {
  const { plugin } = fakeKubectl({
    ...responsesFor(1),
    "port-forward": { err: "error: unable to forward port because pod is not running" },
    logs: { out: `the key ${secret} is rejected` },
    get: { out: { items: [] } },
    version: { out: {} },
  });
  const file = join(makeDirectory(), "bundle.tar.gz");
  const { code, err } = await plugin(["support-bundle", "store", file]);
  assert.equal(code, 0, err);
  const all = execFileSync("tar", ["-xzOf", file]).toString();
  assert.match(all, /the key \[removed\] is rejected/);
  assert.match(all, /status.yaml: .*pod is not running/);
});
