/**
 * A queue of items that are numbered on arrival and removed in roughly that order. It avoids a Map,
 * because V8 links each table that a Map outgrows to the next one: once one is in the old
 * generation, all later ones are retained with their entries, which slows garbage collection. The
 * queue's memory grows with the longest time that an item stays.
 */
export class NumberedQueue<T extends object> {
  #items: (T | undefined)[] = [];
  /** The sequence number of the item at position 0 of the array. */
  #first: number;
  /** Array position of the oldest item. The slots before it are empty, and reclaimed later. */
  #head = 0;
  #size = 0;

  /**
   * Creates an empty queue of consecutively numbered items.
   * @param first the first number
   */
  constructor(first: number = 0) {
    this.#first = first;
  }

  /** The number of items in the queue. */
  get size(): number {
    return this.#size;
  }

  /** The sequence number that the next item added to the queue will get. */
  get next(): number {
    return this.#first + this.#items.length;
  }

  /**
   * Appends an item.
   * @returns its number, which is never reused
   */
  push(item: T): number {
    const number = this.next;
    this.#items.push(item);
    this.#size += 1;
    return number;
  }

  /** Returns the item with this number, or undefined if it was removed or never existed. */
  get(number: number): T | undefined {
    return this.#items[number - this.#first];
  }

  /** Removes and returns the item with this number. */
  take(number: number): T | undefined {
    const item = this.get(number);
    if (item === undefined) return undefined;
    this.#items[number - this.#first] = undefined;
    this.#size -= 1;
    while (this.#head < this.#items.length && this.#items[this.#head] === undefined)
      this.#head += 1;
    if (this.#head * 2 > this.#items.length) this.#reclaimSlots();
    return item;
  }

  /** Removes all items. Numbering continues where it was. */
  clear(): void {
    this.#first = this.next;
    this.#items = [];
    this.#head = 0;
    this.#size = 0;
  }

  /** Yields the queued items in order. Items may be removed during the iteration. */
  *values(): Generator<T, void> {
    for (let number = this.#first + this.#head; number < this.next; number += 1) {
      const item = this.get(number);
      if (item !== undefined) yield item;
    }
  }

  #reclaimSlots(): void {
    this.#items = this.#items.slice(this.#head);
    this.#first += this.#head;
    this.#head = 0;
  }
}
