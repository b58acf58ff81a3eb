/**
 * What a node counts of its data, for quotas. Policies say what, also before the node has any data,
 * and before a restart is done.
 */
import type { PrefixUsage, UsageMeter } from "../replica/index.ts";

export class NodeUsage implements UsageMeter {
  #prefixes: readonly Uint8Array[] = [];
  /** Of the storage that is open. */
  #meter: UsageMeter | null = null;

  countUsage(prefixes: readonly Uint8Array[]): void {
    this.#prefixes = prefixes;
    this.#meter?.countUsage(prefixes);
  }

  get usage(): readonly PrefixUsage[] {
    return this.#meter?.usage ?? [];
  }

  /** The storage is open. */
  attach(meter: UsageMeter): void {
    this.#meter = meter;
    if (this.#prefixes.length > 0) meter.countUsage(this.#prefixes);
  }
}
