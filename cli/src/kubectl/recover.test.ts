import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeKubectl, type Response, store } from "../../testing/kubectl.ts";
import { exitCodes } from "../exit-codes.ts";
import { describeRecovery, type MemberReport } from "./recover.ts";

function intact(name: string, lastTerm: number, lastIndex: number): MemberReport {
  const progress = { term: lastTerm, appliedIndex: 0, commitIndex: 0, revision: 0 };
  const node = { id: 1, name, role: "follower", lastTerm, lastIndex, ...progress } as const;
  return { name, isVoter: true, state: "intact", node };
}

function blank(name: string): MemberReport {
  return {
    name,
    isVoter: true,
    state: "lost",
    why: "blank",
  };
}

function down(name: string): MemberReport {
  return { name, isVoter: true, state: "unknown", why: "" };
}

test("the recovery preview names the most advanced member, and the members whose writes are lost", () => {
  const members = [intact("a", 2, 90), intact("b", 3, 80), blank("c"), blank("d"), down("e")];
  const text = describeRecovery(members, []).join("\n");
  assert.match(text, /No response from e\. If that is temporary, waiting loses nothing/);
  assert.match(text, /\(so far b\)[\s\S]*reached only c, d are lost/);
  const skipping = describeRecovery(members, ["b", "e"]).join("\n");
  assert.match(skipping, /^All nodes stop.*\(so far a\)[\s\S]*only b, c, d, e are lost/);
});

test("recovery is rejected if the cluster has a quorum, or has no surviving member", () => {
  const two = [intact("a", 1, 1), intact("b", 1, 1), blank("c")];
  assert.throws(() => describeRecovery(two, ["a"]), /2 of 3 voters respond, which is a quorum/);
  assert.throws(() => describeRecovery([blank("a")], []), /restore a backup/);
  const learner = { ...intact("b", 1, 1), isVoter: false };
  assert.ok(describeRecovery([intact("a", 1, 1), learner, blank("c")], []));
});

function restoreIn(phase: string, stalled = "False", observedGeneration = 1): object {
  return {
    metadata: { name: "store-recovery-x", generation: 1 },
    spec: { cluster: "store", salvage: { clusterId: "0123456789ab", skipMembers: ["store-0"] } },
    status: {
      ...{ phase, observedGeneration, source: "store-1", keys: 500 },
      conditions: [{ type: "Stalled", status: stalled, message: "the operator's message" }],
    },
  };
}

/** Returns kubectl's responses for a cluster in which no pod is running. */
function responses(restore: object, existing: readonly object[] = []): Record<string, Response> {
  return {
    "get kvclusters.kvcluster.io store": {
      out: { ...store, status: { ...store.status, clusterId: "0123456789ab" } },
    },
    "get secret store-auth": { out: { data: { "jwt-secret": btoa("s".repeat(32)) } } },
    "port-forward": { err: "error: pod is not running" },
    "get kvrestores.kvcluster.io store-recovery-x": { out: restore },
    "get kvrestores.kvcluster.io": { out: { items: existing } },
    "create --filename": { out: restore },
    "patch kvrestores": { out: "patched" },
  };
}

function isWrite(call: string): boolean {
  return / (create|patch) /.test(call);
}

test("without a terminal, nothing is created unless --yes is given", async () => {
  const { plugin, calls } = fakeKubectl(responses(restoreIn("Succeeded"), [restoreIn("Failed")]));
  const asked = await plugin(["recover", "store"]);
  assert.equal(asked.code, exitCodes.usage);
  assert.match(asked.err, /store-0 +- +- +no response: .*not running[\s\S]*confirm with --yes/);
  const preview = await plugin(["recover", "store", "--dry-run", "--skip", "store-0"]);
  assert.match(preview.out, /^apiVersion: .*\nkind: KVRestore\n/);
  assert.match(preview.out, /clusterId: "?0123456789ab[\s\S]*- store-0\n$/);
  assert.equal((await plugin(["recover", "store", "-y", "--skip", "x-0"])).code, exitCodes.usage);
  assert.deepEqual(calls().filter(isWrite), []);
  const { code, out, err } = await plugin(["recover", "store", "--yes"]);
  assert.equal(code, 0, err);
  assert.match(out, /^recovered 500 keys from store-1[\s\S]*kvcluster\.io\/superseded\n$/);
  assert.equal(calls().filter(isWrite).length, 1);
});

test("running kubectl kv recover again attaches to the recovery in progress, and reports why it's stalled", async () => {
  const stalled = restoreIn("Running", "True");
  const { plugin, calls } = fakeKubectl(responses(stalled, [stalled]));
  const { code, err } = await plugin(["recover", "store", "--skip", "store-1", "--yes"]);
  assert.equal(code, exitCodes.error);
  assert.match(err, /the operator's message\s+See: kubectl describe kvrestore store-recovery-x/);
  const [patch, ...others] = calls().filter(isWrite);
  assert.match(patch ?? "", /patch .*"skipMembers":\["store-0","store-1"\]/);
  assert.deepEqual(others, []);
});

test("the preview doesn't count archived writes as lost, unless the archive is skipped", () => {
  const preview = (archive: "read" | "skipped"): string =>
    describeRecovery([intact("a", 1, 1), blank("b")], [], { archive }).join("\n");
  assert.match(preview("read"), /archive is used[\s\S]*only b are lost, unless they were archived/);
  assert.match(preview("skipped"), /only b are lost, even if they were archived/);
});

test("--skip-archive applies to a new recovery and to a running one", async () => {
  const stalled = restoreIn("Running", "True");
  const { plugin, calls } = fakeKubectl(responses(stalled, [stalled]));
  await plugin(["recover", "store", "--skip-archive", "--yes"]);
  assert.match(calls().filter(isWrite).join(), /patch .*"skipArchive":true/);
  const fresh = fakeKubectl(responses(stalled));
  const { out } = await fresh.plugin(["recover", "store", "--skip-archive", "--dry-run"]);
  assert.match(out, /skipArchive: true/);
});

test("members that were rolled back don't count toward a quorum, and --skip chooses their history", () => {
  const reports = (...stopped: readonly boolean[]): readonly MemberReport[] =>
    stopped.map((hasStopped, at) => {
      const [name, id] = [`store-${at}`, Number(hasStopped)];
      const lineage = {
        index: 9,
        term: 2,
        epochs: [{ term: 2, id, firstIndex: 5, startedAtMs: id }],
      };
      const node = { name, lastTerm: 2, lastIndex: 9 + id, lineage };
      return {
        name,
        isVoter: true,
        state: "intact",
        hasStopped,
        node,
        view: { node },
      } as unknown as MemberReport;
    });
  assert.match(
    describeRecovery(reports(true, true, false), []).join(),
    /two histories.*that of store-2 instead, add --skip store-0,store-1/,
  );
  assert.throws(() => describeRecovery(reports(true, false, false), []), /--skip store-1,store-2/);
  assert.match(
    describeRecovery(reports(true, false, false), ["store-1", "store-2"]).join(),
    /so far store-0.*was rolled back/,
  );
});
