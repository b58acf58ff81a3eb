/** The keys that belong to a tenant: those with its prefix, except those of nested tenants. */
import { prefixEnd, type Tenant } from "@kvcluster/protocol";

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
    const prefix = Buffer.from(this.tenant.prefix);
    const holes = this.nested.map((one) => Buffer.from(one.prefix)).sort(Buffer.compare);
    const ranges: KeyBounds[] = [];
    let start: Uint8Array = prefix;
    for (const hole of holes) {
      if (Buffer.compare(hole, start) < 0) continue;
      ranges.push({ start, end: hole });
      start = prefixEnd(hole);
    }
    ranges.push({ start, end: prefixEnd(prefix) });
    return ranges.filter((one) => Buffer.compare(one.start, one.end) < 0);
  }

  /** Reports whether this is the innermost tenant of a key. */
  owns(key: string): boolean {
    const isUnder = ({ prefix }: Tenant): boolean => key.startsWith(prefix);
    return isUnder(this.tenant) && !this.nested.some(isUnder);
  }
}
