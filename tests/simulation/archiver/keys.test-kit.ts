/** Simulates key rotation without encryption: a "sealed" value is a key ID and the plain bytes. */
import type { SealingKey } from "../../../node/src/kv/index.ts";
import type { SealingKeys } from "../../../node/src/replica/index.ts";

export function seal(id: string, plain: Uint8Array): Uint8Array {
  return new Uint8Array(Buffer.concat([Uint8Array.of(1, id.length), Buffer.from(id), plain]));
}

/** Splits a sealed value into its key ID and plain bytes. The ID is empty if it isn't sealed. */
export function unseal(bytes: Uint8Array): { readonly id: string; readonly plain: Uint8Array } {
  if (bytes[0] !== 1) return { id: "", plain: bytes };
  const end = 2 + (bytes[1] ?? 0);
  return { id: String.fromCharCode(...bytes.subarray(2, end)), plain: bytes.subarray(end) };
}

/** One member's view of a shared key ring, whose last key is the active one. */
export class MemberKeys implements SealingKeys {
  readonly ids: readonly string[];
  sealingId = "";
  readonly #retired = new Set<string>();

  /** Creates a fake key ring with these key IDs. Without any, values aren't encrypted. */
  constructor(ids: readonly string[]) {
    this.ids = ids;
  }

  get olderKeys(): readonly string[] {
    return this.ids.slice(0, -1).filter((id) => id !== this.sealingId && !this.#retired.has(id));
  }
  active(): SealingKey | null {
    const id = this.ids.at(-1);
    return id === undefined ? null : { id, fingerprint: id };
  }
  use({ id }: SealingKey): void {
    this.sealingId = id;
    this.#retired.delete(id);
  }
  problem(): string {
    return this.ids.length > 0 && this.sealingId === "" ? "the sealing key is unknown" : "";
  }
  reseal(_key: Uint8Array, sealed: Uint8Array): Uint8Array | null {
    const { id, plain } = unseal(sealed);
    return id === this.sealingId ? null : seal(this.sealingId, plain);
  }
  retireOlderKeys(): void {
    for (const id of this.olderKeys) this.#retired.add(id);
  }
}
