/** Groups items by a key, such as an address, oldest first. Finds the largest group fast. */

export class Groups<Item> {
  size = 0;
  readonly #groups = new Map<string, Set<Item>>();
  /** An index of the groups by their number of items, for finding the largest group fast. */
  readonly #bySize: Set<Set<Item>>[] = [];

  get largest(): ReadonlySet<Item> | undefined {
    return this.#bySize.at(-1)?.values().next().value;
  }

  of(key: string): ReadonlySet<Item> {
    return this.#groups.get(key) ?? new Set();
  }

  /** Yields the groups of items that have more than `size` items, the largest group first. */
  *largerThan(size: number): Generator<ReadonlySet<Item>> {
    for (let at = this.#bySize.length - 1; at >= size; at -= 1) yield* this.#bySize[at] ?? [];
  }

  add(key: string, item: Item): void {
    const group = this.#groups.get(key) ?? new Set();
    this.#groups.set(key, group);
    this.#resize(group, () => group.add(item));
  }

  delete(key: string, item: Item): void {
    const group = this.#groups.get(key) ?? new Set();
    this.#resize(group, () => group.delete(item));
    if (group.size === 0) this.#groups.delete(key);
  }

  #resize(group: Set<Item>, change: () => void): void {
    const bySize = this.#bySize;
    const before = group.size;
    change();
    this.size += group.size - before;
    if (before > 0) bySize[before - 1]?.delete(group);
    if (group.size > 0) bySize[group.size - 1] = (bySize[group.size - 1] ?? new Set()).add(group);
    while (bySize.at(-1)?.size === 0) bySize.pop();
  }
}
