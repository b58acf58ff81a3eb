/** The keys that belong to a tenant: those with its prefix, except those of nested tenants. */
import { prefixEnd, type ShardsResponse, type Tenant } from "@kvcluster/protocol";
import { compareBytes } from "./compare-bytes.ts";

const utf8 = new TextEncoder();

/** The keys with start ≤ key < end. */
export interface KeyBounds {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

export class TenantScope {
  readonly tenant: Tenant;
  /** The other tenants whose prefixes start with this one's. */
  readonly nested: readonly Tenant[];

  constructor(tenant: Tenant, all: readonly Tenant[]) {
    this.tenant = tenant;
    this.nested = all.filter(
      ({ prefix }) => prefix !== tenant.prefix && prefix.startsWith(tenant.prefix),
    );
  }

  /** The tenant's key ranges, in order. UTF-8 has no byte 0xff, so each of them has an end. */
  get ranges(): readonly KeyBounds[] {
    const prefix = utf8.encode(this.tenant.prefix);
    const holes = this.nested.map((one) => utf8.encode(one.prefix)).sort(compareBytes);
    const ranges: KeyBounds[] = [];
    let start: Uint8Array = prefix;
    for (const hole of holes) {
      if (compareBytes(hole, start) < 0) continue;
      ranges.push({ start, end: hole });
      start = prefixEnd(hole);
    }
    ranges.push({ start, end: prefixEnd(prefix) });
    return ranges.filter((one) => compareBytes(one.start, one.end) < 0);
  }

  /** Reports whether this is the innermost tenant of a key. */
  owns(key: string): boolean {
    const isUnder = ({ prefix }: Tenant): boolean => key.startsWith(prefix);
    return isUnder(this.tenant) && !this.nested.some(isUnder);
  }
}

/** Returns the shards that can be dedicated to a prefix: its own one, and then the smallest. */
export function shardsFor({ shards }: ShardsResponse, prefix: string): readonly number[] {
  const own = shards.filter(({ dedicatedTo }) => dedicatedTo === prefix);
  const free = shards.filter(
    (one) => one.number > 0 && one.available && one.phase !== "draining" && !one.dedicatedTo,
  );
  return [...own, ...free.sort((one, other) => one.bytes - other.bytes)].map((one) => one.number);
}
