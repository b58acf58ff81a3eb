/** Rotations of the encryption key while clients write and leaders die, in simulated time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { VirtualCluster } from "../../bench/scale/virtual-cluster.ts";
import type { SealingKey } from "../../node/src/kv/index.ts";
import type { SealingKeys } from "../../node/src/replica/index.ts";
import { startTrio, WITHIN_US } from "./three-nodes.test-kit.ts";

const KEYS = 4000;
const KEY_WITHIN_MS = 200;
const KEEP_MS = 1000;

function keyOf(id: string): SealingKey {
  return { id, fingerprint: id };
}

/** A fake key ring that encrypts nothing. It and its list of keys in use survive restarts. */
class Ring implements SealingKeys {
  ids: readonly string[] = ["k1"];
  activeId = "k1";
  readonly #needed = new Set(["k1"]);
  #sealingId = "";

  load(ids: readonly string[], activeId: string): void {
    const missing = [...this.#needed].filter((id) => !ids.includes(id));
    assert.deepEqual(missing, [], "a key that is needed was deleted");
    this.ids = ids;
    this.activeId = activeId;
    this.#needed.add(activeId);
  }
  get olderKeys(): readonly string[] {
    return [...this.#needed].filter((id) => id !== this.activeId && id !== this.#sealingId);
  }
  active(): SealingKey {
    return keyOf(this.activeId);
  }
  use({ id }: SealingKey): void {
    this.#sealingId = id;
  }
  problem(): string {
    return this.ids.includes(this.#sealingId) ? "" : `lacks ${this.#sealingId}`;
  }
  retireOlderKeys(): void {
    for (const id of this.olderKeys) this.#needed.delete(id);
  }
  seal(text: string): Uint8Array {
    return Buffer.from(
      `\x01${String.fromCharCode(this.#sealingId.length)}${this.#sealingId}${text}`,
    );
  }
  open(sealed: Uint8Array): string {
    const id = this.idOf(sealed);
    assert.ok(this.ids.includes(id), `${id} is not in the ring`);
    return Buffer.from(sealed.subarray(2 + id.length)).toString();
  }
  idOf(sealed: Uint8Array): string {
    return Buffer.from(sealed.subarray(2, 2 + (sealed[1] ?? 0))).toString();
  }
  reseal(_key: Uint8Array, sealed: Uint8Array): Uint8Array | null {
    return this.idOf(sealed) === this.#sealingId ? null : this.seal(this.open(sealed));
  }
}

class Cluster {
  readonly trio: VirtualCluster;
  readonly rings: readonly Ring[];
  /** The value of each key that was acknowledged last. */
  readonly #written = new Map<string, string>();
  #count = 0;

  constructor(trio: VirtualCluster, rings: readonly Ring[]) {
    this.trio = trio;
    this.rings = rings;
  }

  /** Puts keys through each node in turn, and retries the puts that get no response. */
  async write(keys: readonly number[]): Promise<void> {
    let left = keys.length;
    const put = (number: number): void => {
      const { living } = this.trio;
      this.#count += 1;
      const at = living[this.#count % living.length] ?? 0;
      const key = `key-${number}`;
      const text = `${key}: ${this.#count}`;
      const value = this.rings[at]?.seal(text) ?? assert.fail();
      this.trio.put(at, key, value).then(
        () => {
          this.#written.set(key, text);
          left -= 1;
        },
        () => this.trio.time.schedule(10_000, () => put(number)),
      );
    };
    for (const number of keys) put(number);
    await this.trio.time.runUntil(() => left === 0, WITHIN_US);
  }

  async rotate(ids: readonly string[], activeId: string): Promise<void> {
    for (const ring of this.rings) ring.load(ids, activeId);
    await this.trio.time.runUntil(() => {
      return this.rings.every((ring) => ring.idOf(ring.seal("")) === activeId);
    }, WITHIN_US);
  }

  get keysDone(): number {
    const leader = this.trio.leader();
    if (leader === null) return 0;
    return this.trio.replica(leader).status().state.settings.reencryption?.keysDone ?? 0;
  }

  /** Checks that every node has every value, and needs no encryption key but the given one. */
  async check(id: string): Promise<void> {
    await this.trio.elect();
    const hashes = this.trio.living.map((at) => this.trio.replica(at).status().state.hash);
    assert.equal(new Set(hashes).size, 1, `hashes ${hashes}`);
    for (const [at, ring] of this.rings.entries()) {
      const { reader } = this.trio.replica(at);
      for (const [key, text] of this.#written) {
        const value = reader.getMany([Buffer.from(key)])[0]?.value ?? assert.fail(key);
        assert.equal(ring.idOf(value), id);
        assert.equal(ring.open(value), text);
      }
    }
  }
}

test("a key rotation completes although leaders die, and no node needs the old key", async () => {
  const rings = [new Ring(), new Ring(), new Ring()];
  const trio = await startTrio(
    { requestMaxMs: KEY_WITHIN_MS, oldKeyRetentionMs: KEEP_MS },
    (id) => rings[id - 1] ?? assert.fail(),
  );
  const cluster = new Cluster(trio, rings);
  await cluster.rotate(["k1"], "k1");
  const all = Array.from({ length: KEYS }, (_, at) => at);
  await cluster.write(all);
  for (const [former, next] of [
    ["k1", "second"],
    ["second", "k1"],
  ] as const) {
    await cluster.rotate([former, next], next);
    for (const part of [1, 2, 3]) {
      await trio.time.runUntil(() => cluster.keysDone >= (part * KEYS) / 5, WITHIN_US);
      const leader = await trio.elect();
      const disk = trio.kill(leader, part % 2 === 0);
      if (part === 2) disk.crash();
      await cluster.write(all.slice(part * 100, part * 100 + 50));
      trio.restart(leader);
    }
    const areFree = (): boolean => rings.every(({ olderKeys }) => olderKeys.length === 0);
    await trio.time.runUntil(areFree, WITHIN_US);
    for (const ring of rings) ring.load([next], next);
    await cluster.check(next);
  }
});
