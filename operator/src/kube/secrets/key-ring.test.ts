import assert from "node:assert/strict";
import { test } from "node:test";
import { base64, clusterWith } from "../../../testing/kube/kube-fixtures.ts";
import {
  ManualClock,
  ScriptedApiServer,
  wireObject,
} from "../../../testing/kube/scripted-api-server.ts";
import {
  changeKeyRing,
  generateKeyRing,
  type KeyAction,
  observeKeyRing,
  validateKeyRing,
} from "./key-ring.ts";

interface Ring {
  readonly id: string;
  readonly active: string;
  readonly keys: Readonly<Record<string, string>>;
}

const first = generateKeyRing();
const { id, active, keys }: Ring = JSON.parse(first);

test("a new encryption key becomes the active one, and older keys stay until they're deleted", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const connection = server.connect(new ManualClock());
  const begin = async (text: string, action: KeyAction): Promise<{ done: Promise<void> }> => {
    const done = changeKeyRing(connection, clusterWith(), action);
    const read = await server.next();
    assert.equal(read.path, "/api/v1/namespaces/shop/secrets/store-keyring");
    read.reply(200, wireObject("store-keyring", "7", { data: { "key-ring.json": base64(text) } }));
    return { done };
  };
  /** Executes a key action on a key ring, and returns the resulting key ring. */
  const change = async (text: string, action: KeyAction): Promise<string> => {
    const { done } = await begin(text, action);
    const written = await server.next();
    const { metadata, data } = written.json();
    assert.deepEqual(metadata, { resourceVersion: "7" }, "nobody else's change may be lost");
    written.reply(200, wireObject("store-keyring", "8"));
    await done;
    return Buffer.from(Object(data)["key-ring.json"], "base64").toString();
  };
  const changesNothing = async (text: string, action: KeyAction): Promise<void> => {
    await (await begin(text, action)).done;
  };
  const about = { secret: "store-keyring", activeKey: active };
  const rotated = await change(first, { type: "rotateKey", ...about });
  assert.equal(validateKeyRing(rotated), null);
  const ring: Ring = JSON.parse(rotated);
  assert.deepEqual([ring.id, ring.keys[active]], [id, keys[active]]);
  assert.notEqual(ring.active, active);
  assert.equal(Object.keys(ring.keys).length, 2);
  const replaced = { replacedRecoveryKeys: { age1leaked: "age1new" } };
  const marked = JSON.stringify({ ...JSON.parse(first), ...replaced });
  const kept = JSON.parse(await change(marked, { type: "rotateKey", ...about }));
  assert.partialDeepStrictEqual(kept, replaced, "a leaked recovery key must stay replaced");
  // Repeating a rotation that has already happened changes nothing.
  await changesNothing(rotated, { type: "rotateKey", ...about });
  const old = { type: "deleteKeys", secret: "store-keyring", keys: [active, ring.active] } as const;
  await changesNothing(rotated, { ...old, activeKey: active });
  const left: Ring = JSON.parse(await change(rotated, { ...old, activeKey: ring.active }));
  assert.deepEqual(Object.keys(left.keys), [ring.active], "the active key is never deleted");
});

test("keys that a key service has encrypted are accepted and reported as wrapped", () => {
  const wrapped = JSON.stringify({ version: 1, id, active, keys: { [active]: "kms-v2:Cg==" } });
  assert.equal(validateKeyRing(wrapped), null);
  const known = { active, keys: [active], createdAt: 5 };
  assert.deepEqual(observeKeyRing(wrapped, 5), { ...known, isWrapped: true });
  assert.deepEqual(observeKeyRing(first, 5), { ...known, isWrapped: false });
  assert.equal(observeKeyRing("{", 5), null);
});
