/** The encryption key of a store with a million keys is replaced and deleted under load. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { ProgramPod } from "../harness/program-pod.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import type { Store } from "../harness/store.test-kit.ts";
import { underLoad } from "../harness/under-load.test-kit.ts";
import { becomes, NotYet, timed } from "../harness/waiting.test-kit.ts";
import type { ManyKeys } from "./many-keys.ts";

const stage = setStage("keys");

const KEYS = 1_000_000;
const FILES = [
  "tests/kubernetes/e2e-full/many-keys.ts",
  "tests/kubernetes/harness/program-server.ts",
] as const;

interface Ring {
  readonly active: string;
  readonly keys: Readonly<Record<string, string>>;
}

interface RingSecret {
  readonly data: Readonly<Record<string, string>>;
}

const FILE = "key-ring.json";

class RingOf {
  readonly #store: Store;
  readonly #path: string;

  constructor(store: Store) {
    this.#store = store;
    this.#path = `/api/v1/namespaces/${store.namespace}/secrets/${store.name}-keyring`;
  }

  async change(edit: (ring: Ring) => Ring): Promise<void> {
    const { data } = await this.#store.kube.get<RingSecret>(this.#path);
    const ring: Ring = JSON.parse(Buffer.from(data[FILE] ?? "", "base64").toString());
    const text = JSON.stringify(edit(ring));
    await this.#store.kube.patch(this.#path, { stringData: { [FILE]: text } });
  }
}

async function startManyKeys(store: Store): Promise<ProgramPod> {
  const nodes = (await store.pods()).map(({ metadata }) => store.podUrl(metadata.name));
  const program = await ProgramPod.start(store, {
    name: "many-keys",
    image: stage().images.node,
    program: FILES[0],
    files: FILES,
    env: { LOAD_ENDPOINT: store.url, LOAD_NODES: nodes.join(","), LOAD_KEYS: `${KEYS}` },
    awayFrom: [],
  });
  await becomes(
    `${KEYS} keys are put`,
    async () => {
      const { put }: ManyKeys = JSON.parse(await program.ask("/"));
      return put === KEYS || new NotYet(`${put}`);
    },
    { withinMs: 600_000, everyMs: 2_000 },
  );
  return program;
}

/** Waits until each node returns all keys with the values that were written. */
async function areReadable(program: ProgramPod): Promise<ManyKeys> {
  await program.ask("/check");
  const checked = await becomes(
    "all keys were read",
    async () => {
      const reported: ManyKeys = JSON.parse(await program.ask("/"));
      return reported.found === null ? new NotYet("reading") : reported;
    },
    { withinMs: 600_000, everyMs: 2_000 },
  );
  assert.deepEqual(checked.found, [KEYS, KEYS, KEYS]);
  return checked;
}

/** Waits until no node needs any encryption key but the active one. */
async function areReencrypted(store: Store): Promise<void> {
  const names = (await store.pods()).map(({ metadata }) => metadata.name);
  const ask = (metric: string): Promise<readonly number[]> =>
    Promise.all(names.map((name) => store.metric(name, metric).catch(() => -1)));
  await becomes(
    "no node needs the former key",
    async () => {
      const sealing = await ask('kvcluster_encryption_key_info{key_id="key-new"}');
      const needed = await ask("kvcluster_keyring_older_keys_needed");
      const isDone = [...sealing.map((one) => one === 1), ...needed.map((one) => one === 0)];
      return isDone.every(Boolean) || new NotYet(`${sealing}, older keys needed: ${needed}`);
    },
    { withinMs: 900_000, everyMs: 2_000 },
  );
}

test("a million values are re-encrypted under load, and the old key is deleted", {
  timeout: 3_000_000,
}, async (t) => {
  const store = stage().store("rotated");
  await store.create({
    storage: { size: "4Gi" },
    settings: { compaction: { oldKeyRetentionMs: 0 } },
    auth: {
      policies: [
        {
          name: "load",
          serviceAccounts: [{ name: "load" }],
          grants: [
            { prefix: "load/", verbs: ["read", "write"] },
            { prefix: "", verbs: ["admin"] },
          ],
        },
      ],
    },
  });
  await store.settles();
  const program = await startManyKeys(store);
  const ring = new RingOf(store);
  const { failed, stats } = await underLoad(stage(), store, {
    isPlanned: true,
    act: async () => {
      const { seconds } = await timed(async () => {
        const key = randomBytes(32).toString("base64");
        await ring.change(({ keys, ...rest }) => ({
          ...rest,
          active: "key-new",
          keys: { ...keys, "key-new": key },
        }));
        await areReencrypted(store);
      });
      stage().measure(t, { keys: KEYS, "encrypted again within s": seconds });
      await ring.change(({ keys, ...rest }) => ({
        ...rest,
        keys: { "key-new": keys["key-new"] ?? assert.fail("the new key is gone") },
      }));
    },
  });
  stage().measure(t, stats);
  assert.equal(failed, 0);
  // Restart the nodes, so that they can't still have the deleted encryption key in memory.
  await store.roll();
  const { hashes } = await areReadable(program);
  assert.equal(new Set(hashes).size, 1, hashes.join("\n"));
  await store.delete();
});
