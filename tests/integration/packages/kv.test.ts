/** Runs every command of the packed `kv` on a terminal, on the oldest Node that it supports. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { commands, localCommands, toolCommands } from "../../../cli/testing/arguments.ts";
import { usableArguments } from "../../../client/testing/slots.ts";
import { CTRL_C, onTerminal, type TerminalOptions } from "../../pseudo-terminal.test-kit.ts";
import { startEtcd } from "../etcd/etcd-server.test-kit.ts";
import { onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { signInAt, startProvider, trustProvider } from "../harness/identity-provider.test-kit.ts";
import { launch, shellOf } from "../local/archived.test-kit.ts";
import { directory, install, oldestNode, run, shell, write } from "./application.test-kit.ts";

/** A command line, its output, its exit code, and what is typed after which output. */
type Step = readonly [
  line: string,
  screen: RegExp,
  code?: number,
  reply?: TerminalOptions["reply"],
];

const yes: Step[3] = [/\[y\/N\]$/, "y\r"];
const no: Step[3] = [/\[y\/N\]$/, "n\r"];

const signIn = (screen: string) => signInAt(String(/http\S+/.exec(screen)), "anna");

const steps: readonly Step[] = [
  ["kv put app/a blue --json | grep -o '[0-9]\\+' >first", /^$/],
  ["kv cas app/a $(cat first) green --ttl 1h | grep -o '[0-9]\\+' >second", /^$/],
  ["kv diff app/a $(cat first second)", /-.*blue.*\+.*green/s],
  ["EDITOR='sed -i s/green/red/' kv edit app/a; kv get app/a", /red$/],
  ["kv history app/a", /green/],
  ["kv watch app/a --revision $(cat first)", /blue/, 130, [/red/, CTRL_C]],
  ["kv lease grant --ttl 1h >lease; kv lease list", /3600000 ms/],
  ["kv batch put app/b 1 --lease $(cat lease)", /1 put/],
  ["kv txn if absent app/c do put app/c 2 --lease $(cat lease)", /at revision/],
  ["kv lease keep-alive --once $(cat lease); kv lease show $(cat lease)", /app\/b.*app\/c/s],
  ["kv list app/; kv tree app/; kv count app/", /app\/a.*\n3$/s],
  ["kv export --prefix app/ --include-leased | kv import --into copy/", /3/],
  ["kv lease revoke $(cat lease)", /2/],
  ["kv delete --prefix app/", /nothing was changed$/, 1, no],
  ["kv delete --prefix app/", /deleted 1 /, 0, yes],
  ["kv lock job -- echo locked; kv elect job -- echo elected", /locked.*elected/s],
  ["kv shell", /\n3$/m, 0, [/>$/, "count copy/\rexit\r"]],

  ["kv users add red --namespace red/ --prefix k >password; kv users list", /red/],
  ["kv --user red --password-file password put k v", /created/],
  ["kv users rotate red; kv users retire red", /[\da-f]{64}/],
  ["kv roles set viewer --prefix app/ --verbs read; kv roles list", /viewer/],
  [
    "kv users add anna --prefix a/; kv users grant anna viewer; kv users revoke anna viewer",
    /anna/,
  ],
  ["kv users remove anna; kv roles remove viewer", /viewer/],
  ["kv can-i write app/x", /yes/],
  ["kv token --secret-file $KV_DATA/secrets/jwt-secret", /^ey/],
  ["kv tenants; kv tenants export red", /red\/.*"key":"k"/s],
  ["kv shards move copy/ 1; kv shards; kv shards hints; kv shards clear-losses", /copy\//],
  ["kv tenants move red 1; kv shards which red/k", /shard 1/],
  ["kv shards cancel", /no move is running/, 1],
  ["kv shards recover 1=http://127.0.0.1:1 --timeout 300", /ECONNREFUSED/, 6],
  ["kv check || true", /Checked shards: 0, 1/],
  ["kv tenants delete red", /deleted 1 user/, 0, yes],

  ["kv status; kv members; kv members list; kv hash; kv encryption status", /leader/],
  ["kv top --interval 1s", /node-1/, 0, [/node-1/, CTRL_C]],
  ["kv log-level info; kv profile node-1 --duration 1s", /cpuprofile/],
  ["kv bench --count 10", /p99/i, 0, yes],
  ["kv members add new h:1 http://127.0.0.1:1 --timeout 300", /ECONNREFUSED/, 6],
  [
    "kv members promote new || kv members demote new || kv members remove new",
    /(no shard has the member new.*){3}/s,
    3,
  ],
  ["kv leader transfer node-1", /is node-1/],
  ["kv snapshot save backup; kv backup now; kv backup status", /RESTORABLE/],
  ["kv put $OBJECT @object.json; kv get $OBJECT; kv delete $OBJECT", /kind: ClusterRole/],
  ["kv undo clusterrole viewer", /restored/i, 0, yes],
  ["kv compact $(cat second)", /compacted/],
  ["kv demote", /read-only/, 0, yes],
  ["kv promote", /accepts writes/, 0, yes],

  ["kv snapshot import-etcd etcd.db $OTHER --token-file other", /1 key/],
  ["kv copy-etcd $ETCD $OTHER --token-file other", /1 key/],
  ["kv context add prod --endpoints $PROD; kv context use prod; kv context list", /prod/],
  [
    "kv login --context prod --issuer $ISSUER --client-id kv",
    /signed in to prod as anna/,
    0,
    [/enter the code/, signIn],
  ],
  ["kv context show --context prod; kv logout --context prod; kv context remove prod", /prod/],
  ["kv peer-certs --dir peers node-1", /node-1/],
  ["kv audit verify audit.log", /entr/],
  ["kv completion bash", /complete /],
  ...Object.entries(toolCommands).map(
    ([name, [args = []]]): Step => [
      `kv ${name} '${usableArguments(args)
        .filter((word) => !/^--\w+=/.test(`${word}`))
        .join("' '")}'`,
      /use the kv in the node's image$/,
      1,
    ],
  ),
];

await install("cli");

test("the steps cover every command", () => {
  const names = Object.keys({ ...commands, ...localCommands, ...toolCommands });
  const isUsed = (name: string) => steps.some(([line]) => line.includes(`kv ${name}`));
  assert.deepEqual(
    names.filter((name) => !isUsed(name)),
    [],
  );
});

/** Runs the steps against a sharded store. `cluster` is the target of imports from etcd. */
async function runSteps(cluster: TestCluster, t: TestContext): Promise<void> {
  const local = await launch({ SHARDS: "2", ARCHIVE: `file://${directory}/archive` });
  await local.isUp();
  const [etcd, other] = [await startEtcd(t), cluster.nodes[0]?.etcdAddress];
  await etcd.ctl("put", "from/etcd", "v");
  await etcd.ctl("snapshot", "save", join(directory, "etcd.db"));
  write("other", cluster.token("admin", [{ prefix: "", verbs: ["read", "write", "admin"] }]));
  await using provider = await startProvider({ tokenSeconds: 600 });
  const { clientAddress } = await trustProvider(provider, { cluster, verbs: ["read"] });
  const metadata = { name: "viewer", uid: "1" };
  const role = { apiVersion: "rbac.authorization.k8s.io/v1", kind: "ClusterRole", metadata };
  write("object.json", JSON.stringify(role));
  const env = {
    ...shell,
    ...shellOf(local),
    ETCD: etcd.url,
    PROD: clientAddress,
    OTHER: `http://${other}`,
    ISSUER: provider.issuer,
    OBJECT: "/registry/clusterroles/viewer",
  };
  assert.match((await run(["node", "--version"], env)).stdout, /^v20\./);
  for (const [line, expected, expectedCode = 0, reply] of steps) {
    await t.test(line, async () => {
      const { code, screen } = await onTerminal(line, { cwd: directory, env, reply });
      assert.match(screen, expected);
      assert.doesNotMatch(screen, /Warning:|is not a function/);
      assert.equal(code, expectedCode, screen);
    });
  }
  const kv = [join(directory, "node_modules/.bin/kv"), "count"];
  const traced = await run([oldestNode, "--trace-wasm-compilation-times", ...kv], env);
  assert.doesNotMatch(traced.stdout, /function .* using TurboFan/, "it doubles the time");
}

const settings = { audit: { file: join(directory, "audit.log") } };
test(
  "every command works on a terminal, and returns to the prompt",
  onCluster(runSteps, { nodes: 1, servesEtcd: true, settings }),
);
