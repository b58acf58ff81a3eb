/**
 * How many keys follow a page. Long lists are read page by page, each response has the number of
 * all keys from its start on, and to count them again each time would take longer than the list
 * itself.
 */
import { LRUCache } from "lru-cache";
import type { Service } from "../../service/index.ts";

/** Lists that clients read at the same time. */
const LISTS_MAX = 1000;

interface Rest {
  readonly revision: number;
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

function nameOf({ revision, start, end }: Rest): string {
  const [from, to] = [start, end].map((key) => Buffer.from(key).toString("base64"));
  return `${revision} ${from} ${to}`;
}

class Counts {
  readonly #known = new LRUCache<string, number>({ max: LISTS_MAX });

  /** Undefined if nobody has read the page before. */
  find(rest: Rest): number | undefined {
    return this.#known.get(nameOf(rest));
  }

  keep(rest: Rest, keys: number): void {
    this.#known.set(nameOf(rest), keys);
  }
}

const byService = new WeakMap<Service, Counts>();

/** The counts of one store, shared by all transports. */
export function countsOf(service: Service): Counts {
  let counts = byService.get(service);
  if (counts === undefined) {
    counts = new Counts();
    byService.set(service, counts);
  }
  return counts;
}
