/** The background work of the leader of a shard other than shard 0. */
import { LEASE_ID_MAX, ledgerOf } from "../../kv/index.ts";
import type { ShardsOptions } from "../ports.ts";
import { stateOf, type Topology } from "../routing/topology.ts";
import { BACKGROUND_MS } from "../tasks.ts";

const GUESTS_PER_STEP = 512;

/** Each method takes one step, and reports whether it did anything. */
export class Participant {
  readonly #options: ShardsOptions;
  readonly #topology: Topology;
  /** When this node first saw each prepared part, by the index of its entry. */
  #seenMs = new Map<number, number>();
  /** The check of the guests: what it's for, and the next lease ID, or null when it's done. */
  #check: { readonly occasion: string; next: bigint | null } = { occasion: "", next: null };

  constructor(options: ShardsOptions, topology: Topology) {
    this.#options = options;
    this.#topology = topology;
  }

  /** Releases the parts whose coordinator has taken too long, unless they have committed. */
  async expireParts(): Promise<boolean> {
    const { runtime, driver } = this.#options;
    const { parts } = ledgerOf(driver().position().state.settings);
    const nowMs = runtime.monotonicMs();
    const seenMs = new Map(parts.map(({ index }) => [index, this.#seenMs.get(index) ?? nowMs]));
    this.#seenMs = seenMs;
    const overdue = parts.filter(({ index, holdMs }) => nowMs - (seenMs.get(index) ?? 0) > holdMs);
    if (overdue.length === 0) return false;
    const watermark = Math.max(...overdue.map(({ snapshot }) => snapshot)) + 1;
    return (await this.#topology.own.step({ type: "expire", watermark })).type !== "failed";
  }

  /**
   * Compares this shard's guests with shard 0's leases. They can differ only after a shard was
   * rebuilt from older data, so once for each leader and each list of shards is enough.
   */
  async checkGuests(): Promise<boolean> {
    const { driver, shard } = this.#options;
    const topology = this.#topology;
    const { home, own } = topology;
    const occasion = `${driver().position().raft.term} ${stateOf(home).regroupedAt}`;
    if (occasion !== this.#check.occasion) this.#check = { occasion, next: 0n };
    const check = this.#check;
    if (check.next === null) return false;
    const deadline = topology.deadline(BACKGROUND_MS);
    await own.sync(deadline);
    const guests = driver().reader.leases(check.next, GUESTS_PER_STEP);
    await home.readBarrier(deadline);
    const leases = await home.call(
      "getLeases",
      guests.map(({ id }) => id),
      deadline,
    );
    const unknown = [];
    const ends = [];
    for (const [at, { id: lease, grantRevision = 0, hosts }] of guests.entries()) {
      const real = leases[at];
      const recorded = real?.hosts?.find((one) => one.shard === shard)?.prefix;
      const isRecorded =
        recorded !== undefined && (hosts?.[0]?.prefix ?? recorded).startsWith(recorded);
      if (real === undefined || (real.grantRevision ?? 0) !== grantRevision)
        ends.push(own.step({ type: "endGuest", lease, grantRevision, why: "expired" }));
      else if (!isRecorded) unknown.push({ lease, prefix: "" });
    }
    if (unknown.length > 0) ends.push(home.step({ type: "attach", shard, leases: unknown }));
    const results = await Promise.all(ends);
    if (results.some((one) => one.type === "failed" && one.code !== "CONFLICT")) return false;
    // Check the page again after an attachment, which skips a lease that has just ended.
    if (unknown.length > 0) return true;
    const last = guests[GUESTS_PER_STEP - 1]?.id ?? LEASE_ID_MAX;
    check.next = last === LEASE_ID_MAX ? null : last + 1n;
    return true;
  }
}
