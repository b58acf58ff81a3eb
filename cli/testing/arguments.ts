/** Valid and invalid arguments of every `kv` command. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Slot, usableArguments, vary } from "../../client/testing/slots.ts";
import { makeDirectory } from "../../tests/temporary-directory.test-kit.ts";
import { exitCodes } from "../src/exit-codes.ts";
import { kv } from "./cli.ts";

/** An argument with invalid UTF-8, after Node has replaced the invalid bytes. */
const NOT_UTF8 = "a\ufffd";

export const unusable: Readonly<Record<Kind, readonly string[]>> = {
  key: ["", NOT_UTF8],
  value: [NOT_UTF8],
  count: ["", "0", "-1", "1.5", "x", "99999999999999999999", NOT_UTF8],
  member: ["", "..", "a/b", NOT_UTF8],
  name: ["", NOT_UTF8],
  shard: ["", "x", "-1", "1.5", "100"],
  verb: ["", "Put", "remove"],
  lease: ["", "x", "-1", "1.5", "123456789012345678901", NOT_UTF8],
  ttl: ["", "0", "999", "x", "99999999999999999999", NOT_UTF8],
};

type Kind = "key" | "value" | "count" | "member" | "name" | "verb" | "lease" | "ttl" | "shard";

function slot(kind: Kind, usable: string): Slot<Kind> {
  return new Slot(kind, usable);
}

const key = slot("key", "k");
const value = slot("value", "v");
const count = slot("count", "3");
const lease = slot("lease", "7");
const member = slot("member", "node-1");
const user = slot("name", "anna");
const role = slot("name", "viewer");
const shard = slot("shard", "0");
const directory = makeDirectory();
const file = slot("name", join(directory, "backup"));

/** Valid arguments for each command, without the command's name. */
export const commands: Readonly<Record<string, readonly (readonly unknown[])[]>> = {
  put: [
    [key, value],
    [key, value, "--lease", lease],
    [key, value, "--ttl", slot("ttl", "5000")],
    [key, value, "--if-revision", count],
  ],
  get: [[key], [key, "--revision", count, "--timeout", slot("count", "60000")]],
  delete: [
    [key],
    [key, "--if-revision", count],
    ["--prefix", key],
    ["--start", key, "--end", slot("key", "l")],
    ["--all"],
  ],
  cas: [
    [key, count, value],
    [key, "absent", value],
    [key, count, value, "--ttl", slot("ttl", "5000")],
  ],
  batch: [[slot("verb", "put"), key, value, slot("verb", "delete"), slot("key", "l")]],
  lock: [["--ttl", slot("count", "5000"), slot("name", "job"), "--", "true"]],
  elect: [
    ["--ttl", slot("count", "5000"), "--value", value, slot("name", "job"), "--", "true"],
    ["--observe", slot("name", "job")],
  ],
  "lease grant": [["--ttl", slot("ttl", "5000")]],
  "lease keep-alive": [["--once", lease]],
  "lease revoke": [[lease]],
  "lease list": [[]],
  "lease show": [[lease]],
  "users add": [
    ["--prefix", key, "--verbs", slot("verb", "read"), member],
    ["--no-password", "--namespace", key, "--role", role, member],
  ],
  "users rotate": [[user]],
  "users retire": [[user]],
  "users grant": [[user, role]],
  "users revoke": [[user, role]],
  "users remove": [[user]],
  "users list": [[]],
  "roles set": [["--prefix", key, "--verbs", slot("verb", "read"), role]],
  "roles remove": [[role]],
  "roles list": [[]],
  compact: [[count]],
  list: [
    [],
    ["--prefix", key, "--limit", count],
    ["--start", key, "--end", slot("key", "l"), "--revision", count],
  ],
  txn: [
    ["if", slot("verb", "absent"), key, "do", "put", key, value, "else", "get", key],
    ["if", "revision", key, "=", count, "do", slot("verb", "delete"), key],
  ],
  watch: [
    [key, "--revision", count],
    ["--prefix", key],
    ["--start", key, "--end", key],
  ],
  export: [
    ["--prefix", key, "--revision", count],
    ["--start", key, "--end", slot("key", "l")],
  ],
  import: [["--from-line", count, "--into", key]],
  count: [["--prefix", key, "--revision", count]],
  tree: [["--depth", count, "--limit", count, "--revision", count]],
  diff: [[key, count, slot("count", "4")]],
  edit: [[key]],
  history: [[key, "--limit", count, "--revision", count]],
  status: [[]],
  check: [[]],
  "encryption status": [[]],
  bench: [
    ["--time", slot("name", "1s"), "--count", count, "--bytes", slot("count", "5000")],
    ["--clients", count, "--size", count],
  ],
  "can-i": [[slot("name", "read"), key]],
  top: [["--interval", slot("name", "1s"), "--count", count]],
  "log-level": [[slot("name", "debug"), "--for", slot("name", "1m")]],
  profile: [[slot("name", "n1"), "--duration", slot("name", "1s")]],
  shards: [[]],
  "shards which": [[key]],
  "shards hints": [[], ["--clear"]],
  "shards move": [[key, shard]],
  "shards clear-losses": [[]],
  "shards cancel": [[]],
  "shards recover": [[slot("name", "1=http://127.0.0.1:1")]],
  tenants: [[]],
  "tenants move": [[user], [user, shard]],
  "tenants export": [[user]],
  "tenants delete": [[user], ["--unlisted", key]],
  members: [[], ["--shard", shard]],
  "members list": [[]],
  "members add": [[slot("name", "node-4"), slot("name", "h:1"), slot("name", "http://h:2")]],
  "members remove": [[member], [member, "--shard", shard]],
  "members promote": [[member]],
  "members demote": [[member]],
  "leader transfer": [[], [member], ["--shard", shard]],
  hash: [[]],
  "snapshot save": [[file]],
  "backup status": [[]],
  "backup now": [[]],
  undo: [
    [slot("name", "namespace/shop")],
    ["deploy", slot("name", "web"), "-n", slot("name", "shop"), "--prefix", key],
    ["configmaps", "--to", slot("name", "3")],
  ],
  demote: [[]],
  promote: [[]],
};

const secretFile = join(directory, "secret");
writeFileSync(secretFile, "s".repeat(32), { mode: 0o600 });
const ring = slot("name", join(directory, "ring"));
const configFile = join(directory, "node.json");
const signer = { name: "k", algorithm: "HS256", file: secretFile, issuer: "i", audiences: ["a"] };
const settings = {
  name: "node-1",
  dataDir: join(directory, "data"),
  keyRingFile: ring.usable,
  auth: { keys: [{ ...signer, grants: "trusted" }] },
  peers: { secretFile },
};
writeFileSync(configFile, JSON.stringify(settings));
const backup = join(directory, "backup");

mkdirSync(join(directory, "config"));
const configEnv = { KV_CONFIG: join(directory, "config/contexts.json") };

/** Valid arguments for the commands that work on files and contact no node. */
export const localCommands: Readonly<Record<string, readonly (readonly unknown[])[]>> = {
  token: [
    ["--secret-file", secretFile, "--prefix", key],
    ["--secret-file", secretFile, "--verbs", slot("verb", "read"), "--ttl", count],
    ["--secret-file", secretFile, "--subject", slot("name", "ann")],
    ["--secret-file", secretFile, "--issuer", slot("name", "i")],
    ["--secret-file", secretFile, "--audience", slot("name", "a")],
  ],
  completion: [[slot("verb", "bash")]],
  shell: [[]],
  "context add": [[slot("name", "prod"), "--endpoints", slot("name", "http://h:1")]],
  "context use": [[slot("name", "prod")]],
  "context list": [[]],
  "context show": [["--context", slot("name", "prod")]],
  login: [
    [
      ...["--context", slot("name", "prod"), "--issuer", slot("name", "http://127.0.0.1:1")],
      ...["--client-id", slot("name", "kv")],
    ],
  ],
  logout: [["--context", slot("name", "prod")]],
  "context remove": [[slot("name", "prod")]],
  "copy-etcd": [[slot("name", "http://127.0.0.1:1"), slot("name", "http://127.0.0.1:2")]],
  "snapshot import-etcd": [[file, slot("name", "http://127.0.0.1:2")]],
  "audit verify": [[file]],
  "peer-certs": [["--dir", slot("name", join(directory, "config/peers")), "--ttl", count, member]],
};

const archive = slot("verb", `file://${directory}/config/archive`);
const point = slot("name", "3");

/** Local commands that run one of the node's tools in a child process. */
export const toolCommands: Readonly<Record<string, readonly (readonly unknown[])[]>> = {
  "backup list": [[archive]],
  "backup check": [[archive]],
  "backup versions": [[slot("verb", "s3://bucket?endpoint=http://127.0.0.1:1"), "--limit", count]],
  "backup replace-key": [
    [
      slot("name", secretFile),
      "--key-ring",
      slot("name", secretFile),
      "--leaked",
      slot("name", secretFile),
    ],
  ],
  "backup changes": [[archive, "--from", point, "--prefix", key, "--limit", count]],
  "backup export": [[archive, "--to", point, "--file", file]],
  "backup restore": [[archive, "--dry-run", "--to", point]],
  "backup restore-prefix": [
    [
      "--endpoints=127.0.0.1:1",
      "--timeout=1",
      archive,
      "--prefix",
      key,
      "--into",
      key,
      "--to",
      point,
    ],
  ],
  "backup test": [[archive, "--recovery-key", slot("name", secretFile)]],
  "backup prune": [[archive, "--yes", "--timeline", slot("name", "a")]],
  "backup keygen": [[slot("name", join(directory, "config/recovery-key"))]],
  "snapshot inspect": [[file]],
  "snapshot verify": [[backup, "--key-ring", ring]],
  "snapshot salvage": [[slot("name", join(directory, "survivor")), file]],
  "encryption wrap-keys": [[ring, "--key-service", slot("name", join(directory, "socket"))]],
  "snapshot restore": [
    [backup, "--config", slot("name", configFile), "--bump-revision", count],
    [backup, "--config", configFile, "--result-file", slot("name", join(directory, "result"))],
    [backup, "--config", configFile, "--authorization-file", slot("name", secretFile)],
  ],
};

/** Declares a test for each command: it rejects invalid arguments and creates no file. */
export function testLocalCommands(table: typeof localCommands): void {
  for (const [name, calls] of Object.entries(table)) {
    test(`kv ${name} creates no file when an argument is invalid`, async () => {
      const before = readdirSync(directory);
      for (const args of calls) {
        const words = [...name.split(" "), ...usableArguments(args).map(String)];
        const { code } = await kv(words, { env: configEnv });
        assert.notEqual(code, exitCodes.usage, "the usable arguments are usable");
      }
      const variations = calls.flatMap((args) => [
        ...vary(args, unusable).map((variation) => variation.args),
        ...(args.length === 0 ? [] : [usableArguments(args.slice(0, -1))]),
      ]);
      for (const variation of variations) {
        const words = [...name.split(" "), ...variation.map(String)];
        const { code, out, err } = await kv(words, { env: configEnv });
        const what = `kv ${name} ${JSON.stringify(variation)}: ${err}`;
        assert.deepEqual([code, out], [exitCodes.usage, ""], what);
      }
      assert.deepEqual(readdirSync(directory), before);
    });
  }
}
