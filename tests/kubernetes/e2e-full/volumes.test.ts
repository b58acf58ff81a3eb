/** Tests volumes that are expanded while in use, lost, or moved to another storage class. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubeItem } from "../harness/kube.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import type { Store } from "../harness/store.test-kit.ts";
import { underLoad } from "../harness/under-load.test-kit.ts";
import { becomes, NotYet, timed } from "../harness/waiting.test-kit.ts";

let store: Store;
const stage = setStage("volumes", {
  prepare: async (it) => {
    store = it.store("kv");
    await store.create();
    await store.settles();
  },
});

interface Claim extends KubeItem {
  readonly spec: { readonly storageClassName?: string };
  readonly status: { readonly capacity?: { readonly storage: string } };
}

async function diskMiB(pod: string): Promise<number> {
  const flags = ["-n", store.namespace, "exec", pod, "--"];
  const reported = await stage().kube.kubectl([...flags, "df", "-m", "/var/lib/kvcluster"]);
  return Number(/\s(\d+)\s+\d+\s+\d+\s+\d+%/.exec(reported)?.[1]);
}

test("volumes grow while they are written to", { timeout: 420_000 }, async (t) => {
  const uids = await store.uids();
  const { elections, stats } = await underLoad(stage(), store, {
    act: async () => {
      await store.change({ storage: { size: "768Mi" } });
      await becomes(
        "each file system has the new size",
        async () => {
          const sizes = await Promise.all(["kv-0", "kv-1", "kv-2"].map(diskMiB));
          return sizes.every((size) => size > 600) || new NotYet(`${sizes.join(", ")} MiB`);
        },
        { withinMs: 240_000, everyMs: 2_000 },
      );
      await store.settles();
    },
  });
  stage().measure(t, stats);
  assert.equal(elections, 0);
  assert.deepEqual(await store.uids(), uids, "no pod was restarted");
  const claims = (await store.claims()) as readonly Claim[];
  assert.deepEqual(
    claims.map(({ status }) => status.capacity?.storage),
    ["768Mi", "768Mi", "768Mi"],
  );
});

test("a storage size below that of the existing volumes is reported with instructions", async () => {
  await store.change({ storage: { size: "256Mi" } });
  await becomes(
    "the status names the least size",
    async () => {
      const message = (await store.condition("Degraded"))?.message ?? "";
      return message.includes("can't shrink: set 768Mi or more") || new NotYet(message);
    },
    { withinMs: 60_000 },
  );
  await store.change({ storage: { size: "768Mi" } });
  await store.settles();
});

test("a member whose volume was lost is replaced", { timeout: 480_000 }, async (t) => {
  await store.change({ repair: { replaceAfterSeconds: 30 } });
  const { members = [] } = await store.status();
  const victim = members.find(({ role }) => role === "voter") ?? assert.fail("no follower");
  let seconds = 0;
  const { stats } = await underLoad(stage(), store, {
    act: async () => {
      const { namespace } = store;
      const claim = `data-${victim.name}`;
      await stage().kube.kubectl(["-n", namespace, "delete", "pvc", claim, "--wait=false"]);
      await stage().kube.kubectl(["-n", namespace, "delete", "pod", victim.name]);
      seconds = (
        await timed(() =>
          becomes(
            `${victim.name} is a new member`,
            async () => {
              const { members: now = [] } = await store.status();
              const same = now.find(({ name }) => name === victim.name);
              const isNew = same !== undefined && same.nodeId !== victim.nodeId;
              return (isNew && same.role === "voter") || new NotYet(JSON.stringify(now));
            },
            { withinMs: 240_000, everyMs: 1_000 },
          ),
        )
      ).seconds;
      await store.settles();
    },
  });
  stage().measure(t, { ...stats, "replaced after s": seconds });
});

async function classes(): Promise<readonly (string | undefined)[]> {
  const claims = (await store.claims()) as readonly Claim[];
  return claims.map(({ spec }) => spec.storageClassName);
}

async function memberIds(): Promise<readonly number[] | undefined> {
  return (await store.status()).members?.map(({ nodeId }) => nodeId);
}

test("setting a nonexistent storage class blocks the migration, and leaves all members and volumes unchanged", {
  timeout: 480_000,
}, async () => {
  const [members, before] = [await memberIds(), await classes()];
  await store.change({ storage: { storageClassName: "no-such-class" } });
  await becomes(
    "the move is blocked",
    async () => {
      const { reason, message = "" } = (await store.condition("Progressing")) ?? {};
      return reason === "MoveBlocked" || new NotYet(message);
    },
    { withinMs: 240_000, everyMs: 2_000 },
  );
  await store.change({ storage: { storageClassName: null } });
  await store.settles();
  assert.deepEqual([await memberIds(), await classes()], [members, before]);
});

test("members move to another storage class under load, once the extra member may share a zone", {
  timeout: 900_000,
}, async (t) => {
  const { kube } = stage();
  const [former] = await classes();
  const name = `${store.namespace}-copy`;
  const original = await kube.get<object>(`/apis/storage.k8s.io/v1/storageclasses/${former}`);
  await kube.apply({ ...original, metadata: { name } });
  t.after(() => kube.kubectl(["delete", "storageclass", name]));
  const { elections, stats } = await underLoad(stage(), store, {
    act: async () => {
      await store.change({ storage: { storageClassName: name } });
      await becomes(
        "the status says why the extra member doesn't start",
        async () => {
          const { message = "" } = (await store.condition("Progressing")) ?? {};
          return message.includes("anti-affinity") || new NotYet(message);
        },
        { withinMs: 240_000, everyMs: 1_000 },
      );
      await store.allowSharedZones();
      await store.settles(720_000);
    },
  });
  stage().measure(t, stats);
  assert.deepEqual(await classes(), [name, name, name]);
  // One for the rolling update, and one for the move.
  assert.ok(elections <= 2, `${elections} elections`);
});
