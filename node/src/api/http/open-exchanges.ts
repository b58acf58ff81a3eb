/**
 * The exchanges that have no response yet. This is an array and not a Set: V8 links each table that
 * a Set outgrows to the next one, so once one of them is old, the young generation's collector
 * keeps copying requests that finished long ago.
 */

/** An entry stores its own index, so it can be deleted without a search. */
export interface Indexed {
  /** The entry's position in the list. Only `OpenExchanges` sets it. */
  index: number;
}

export class OpenExchanges<T extends Indexed> {
  readonly #list: T[] = [];

  get size(): number {
    return this.#list.length;
  }

  add(exchange: T): void {
    exchange.index = this.#list.length;
    this.#list.push(exchange);
  }

  /** Removes an exchange, or does nothing if it isn't in the list. */
  delete(exchange: T): void {
    const { index } = exchange;
    if (this.#list[index] !== exchange) return;
    const last = this.#list.pop();
    if (last === undefined || last === exchange) return;
    this.#list[index] = last;
    last.index = index;
  }

  /** Returns the open exchanges, in no particular order. */
  values(): Iterable<T> {
    return this.#list;
  }
}
