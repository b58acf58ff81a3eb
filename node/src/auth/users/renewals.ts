/**
 * Until when each login token is valid. Every use renews a token, as with etcd's default tokens
 * (server/auth/simple_token.go). Nodes copy each other's renewals (service/admin/login-sync.ts),
 * and the latest one wins.
 *
 * A token is renewed for a little more than its lifetime, so most uses change nothing. One that is
 * used only just after its login needs no entry: etcd's Go client logs in for every stream.
 */
import { randomUUID } from "node:crypto";
import type { Renewal, RenewalPage } from "../../service/index.ts";

/** Maximum number of renewals in the table. They take about 6 MiB. */
export const RENEWALS_MAX = 32_768;
/** A full table of token renewals is cut to this size, so that eviction rarely has to sort it. */
const RENEWALS_KEPT = 28_672;
/** Maximum number of renewals in one page. They take at most 220 KiB as JSON. */
export const PAGE_RENEWALS_MAX = 2048;
/** A token in constant use is renewed this many times per lifetime. */
const RENEWALS_PER_LIFETIME = 8;

/** The claims of a login token. */
export interface Login {
  /** The token's `jti` claim, which isn't a secret. */
  readonly id: string;
  readonly credentialId: string;
  /** When the token expires if it's never used, in milliseconds since 1970. */
  readonly expiresAtMs: number;
}

interface Entry extends Renewal {
  readonly sequence: number;
}

export interface RenewalLimits {
  readonly lifetimeMs: number;
  /** The tolerated clock skew. It also lets other nodes learn of a last-moment token renewal. */
  readonly clockSkewMs: number;
}

export class Renewals {
  /** Called after each change to the renewals. */
  onChange: () => void = () => undefined;
  readonly #limits: RenewalLimits;
  readonly #extraMs: number;
  /** The renewals by token ID, in the order of their sequence numbers. */
  readonly #entries = new Map<string, Entry>();
  /** Per password, the latest expiry of an evicted token. Keeps peers from re-adding those. */
  readonly #evictedUntilMs = new Map<string, number>();
  /** A random ID that distinguishes this process's cursors from those of other processes. */
  readonly #run = randomUUID();
  #sequence = 0;

  constructor(limits: RenewalLimits) {
    this.#limits = limits;
    this.#extraMs = Math.ceil(limits.lifetimeMs / RENEWALS_PER_LIFETIME);
  }

  /** When a token expires unless it's used again, including the allowed clock skew. */
  notAfterMs(login: Login): number {
    return this.#untilMs(login) + this.#limits.clockSkewMs;
  }

  /** Keeps a token valid for at least its lifetime from now. */
  renew(login: Login, nowMs: number): void {
    const wantedMs = nowMs + this.#limits.lifetimeMs;
    if (wantedMs <= this.#untilMs(login)) return;
    this.#set({ ...login, untilMs: Math.ceil(wantedMs) + this.#extraMs });
  }

  /** Adds the renewals of another node, or of an earlier process. */
  merge(renewals: readonly Renewal[], nowMs: number): void {
    const { lifetimeMs, clockSkewMs } = this.#limits;
    // Cap each merged expiry, because the other node's clock may have been far ahead.
    const latestMs = Math.ceil(nowMs) + lifetimeMs + this.#extraMs + clockSkewMs;
    for (const { id, credentialId, untilMs: claimedMs } of renewals) {
      const untilMs = Math.min(claimedMs, latestMs);
      const knownMs = this.#entries.get(id)?.untilMs ?? this.#evictedUntilMs.get(credentialId) ?? 0;
      if (untilMs > Math.max(knownMs, nowMs - clockSkewMs))
        this.#set({ id, credentialId, untilMs });
    }
  }

  /**
   * Returns a page of renewals.
   * @param cursor from the previous page; other text starts over
   */
  since(cursor: string, renewalsMax: number = PAGE_RENEWALS_MAX): RenewalPage {
    const [run, after] = cursor.split(" ");
    let last = run === this.#run ? Number(after) : 0;
    const renewals: Renewal[] = [];
    const entries = last === this.#sequence ? [] : this.#entries.values();
    for (const { id, credentialId, untilMs, sequence } of entries) {
      if (sequence <= last) continue;
      if (renewals.length === renewalsMax) {
        return { renewals, cursor: `${this.#run} ${last}`, hasMore: true };
      }
      renewals.push({ id, credentialId, untilMs });
      last = sequence;
    }
    return { renewals, cursor: `${this.#run} ${this.#sequence}`, hasMore: false };
  }

  forgetExpired(nowMs: number): void {
    const expiredMs = nowMs - this.#limits.clockSkewMs;
    for (const { id, untilMs } of this.#entries.values()) {
      if (untilMs <= expiredMs) this.#entries.delete(id);
    }
    for (const [credentialId, untilMs] of this.#evictedUntilMs) {
      if (untilMs <= expiredMs) this.#evictedUntilMs.delete(credentialId);
    }
  }

  #untilMs({ id, expiresAtMs }: Login): number {
    return Math.max(expiresAtMs + this.#extraMs, this.#entries.get(id)?.untilMs ?? 0);
  }

  #set({ id, credentialId, untilMs }: Renewal): void {
    this.#sequence += 1;
    this.#entries.delete(id);
    this.#entries.set(id, { id, credentialId, untilMs, sequence: this.#sequence });
    if (this.#entries.size > RENEWALS_MAX) this.#evict();
    this.onChange();
  }

  /** Evicts the least recently used tokens of the passwords that have the most tokens. */
  #evict(): void {
    const byPassword = Map.groupBy(this.#entries.values(), ({ credentialId }) => credentialId);
    const ranked = [...byPassword.values()].flatMap((entries) =>
      entries.sort((a, b) => b.untilMs - a.untilMs).map((entry, rank) => ({ entry, rank })),
    );
    for (const { entry } of ranked.sort((a, b) => a.rank - b.rank).slice(RENEWALS_KEPT)) {
      const { id, credentialId, untilMs } = entry;
      this.#entries.delete(id);
      const beforeMs = this.#evictedUntilMs.get(credentialId) ?? 0;
      this.#evictedUntilMs.set(credentialId, Math.max(beforeMs, untilMs));
    }
  }
}
