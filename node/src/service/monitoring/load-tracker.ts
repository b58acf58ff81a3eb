/**
 * Adds up the recent requests by client, prefix and key. Clients are counted exactly. Keys are
 * sampled, because naming them costs a tenth of a get. A request's chance grows with its cost, and
 * its weight is the inverse of that chance, so the sums are unbiased (Horvitz and Thompson, 1952).
 */
import {
  type ClientLoad,
  type KeyLoad,
  type MemberLoad,
  type Usage,
  workOf,
} from "@kvcluster/protocol";
import type { Runtime } from "../../replica/index.ts";
import type { Identity } from "../authorization.ts";
import { clientKey } from "../context.ts";
import { namesOf, nameToJson, prefixesOf } from "./key-groups.ts";
import { noUsage, type RequestRecord, roundMs } from "./request-record.ts";
import { addUsage, totalOf, type UsageRow, UsageTable } from "./usage-table.ts";

/** A report covers the current period and the one before. */
export const PERIOD_MS = 15_000;
/** In each period, the clients share this many requests that are certain to be sampled. */
const SAMPLES = { total: 512, perClientMin: 8 } as const;
/** The number of rows of each table in a report. */
const REPORTED_ROWS = 40;
/** Subjects and issuers are cut to this length, so that a report fits in a member's response. */
const LABEL_CHARS_MAX = 200;

/** Whose requests a report shows, and how it names their keys. */
export interface LoadView {
  /** The prefix of the only tenant to show, or null for all clients. */
  readonly tenant: string | null;
  /** Whether keys are shown without that prefix, because it's the reader's namespace. */
  readonly isRelative: boolean;
}

interface ClientRow extends UsageRow {
  readonly identity: Identity;
  readonly address: string;
}

interface KeyRow extends UsageRow {
  /** The key or prefix, after the tenant's prefix. */
  readonly name: string;
  /** The state of a weighted majority vote among the clients (Boyer and Moore, 1981). */
  subject: string;
  lead: number;
}

export function isVisibleIn(view: LoadView, { tenant }: Pick<UsageRow, "tenant">): boolean {
  return view.tenant === null || view.tenant === tenant;
}

/** Returns the fields that name a client in a report. */
export function describeClient(
  client: Omit<ClientRow, "usage">,
  view: LoadView,
): Omit<ClientLoad, keyof Usage> {
  const { identity, tenant, address } = client;
  return {
    subject: identity.subject.slice(0, LABEL_CHARS_MAX),
    issuer: identity.issuer.slice(0, LABEL_CHARS_MAX),
    ...(tenant !== null && view.tenant === null && { tenant }),
    address,
  };
}

function rounded({ requests, bytes, rows, rangeMs, ms, conflicts }: Usage): Usage {
  const times = { rangeMs: roundMs(rangeMs), ms: roundMs(ms) };
  const counts = { bytes: Math.round(bytes), rows: Math.round(rows), ...times };
  return { requests: Math.round(requests), ...counts, conflicts: Math.round(conflicts) };
}

export class LoadTracker {
  readonly #runtime: Runtime;
  readonly #tenantOf: (identity: Identity) => string | null;
  readonly #clients = new UsageTable<ClientRow>();
  readonly #prefixes = new UsageTable<KeyRow>();
  readonly #keys = new UsageTable<KeyRow>();
  #current: { readonly sinceMs: number; readonly total: UsageRow["usage"] };
  #previous: { readonly sinceMs: number; readonly total: Usage };
  readonly #ids = new WeakMap<Identity, string>();
  /** The client of the latest request, which saves most requests a lookup. */
  #latest: { readonly identity: Identity; readonly row: ClientRow } | null = null;

  constructor(runtime: Runtime, tenantOf: (identity: Identity) => string | null) {
    this.#runtime = runtime;
    this.#tenantOf = tenantOf;
    this.#current = { sinceMs: runtime.monotonicMs(), total: noUsage() };
    this.#previous = { ...this.#current, total: noUsage() };
  }

  /** Counts a request, or a part of a long one. */
  add(record: RequestRecord, identity: Identity, usage: Usage): void {
    if (this.#latest?.identity !== identity)
      this.#latest = { identity, row: this.#rowOf(record, identity) };
    const client = this.#latest.row;
    addUsage(client.usage, usage);
    addUsage(this.#current.total, usage);
    const samples = Math.max(SAMPLES.perClientMin, SAMPLES.total / this.#clients.size);
    const whole = record.counted ?? usage;
    const chance = (samples * (workOf(whole) + whole.ms / 100)) / workOf(client.usage);
    if (chance >= 1) this.#sample(record, client, usage);
    else if (this.#runtime.random() < chance)
      this.#sample(record, client, addUsage(noUsage(), usage, 1 / chance));
  }

  /** Starts a new period if the current one is over. */
  tick(nowMs: number): void {
    if (nowMs - this.#current.sinceMs < PERIOD_MS) return;
    for (const table of [this.#clients, this.#prefixes, this.#keys]) table.rotate();
    this.#previous = this.#current;
    this.#current = { sinceMs: nowMs, total: noUsage() };
    this.#latest = null;
  }

  read(view: LoadView): Pick<MemberLoad, "periodMs" | "total" | "clients" | "prefixes" | "keys"> {
    const isVisible = (row: UsageRow): boolean => isVisibleIn(view, row);
    const toKeyLoad = ({ tenant, name, subject, usage }: KeyRow): KeyLoad => ({
      ...nameToJson(view.isRelative ? "" : (tenant ?? ""), name),
      subject: subject.slice(0, LABEL_CHARS_MAX),
      ...rounded(usage),
    });
    const clients = this.#clients.read(isVisible);
    const all = addUsage({ ...this.#current.total }, this.#previous.total);
    return {
      periodMs: Math.max(1, Math.round(this.#runtime.monotonicMs() - this.#previous.sinceMs)),
      total: rounded(view.tenant === null ? all : totalOf(clients)),
      clients: clients
        .slice(0, REPORTED_ROWS)
        .map((row) => ({ ...describeClient(row, view), ...rounded(row.usage) })),
      prefixes: this.#prefixes.read(isVisible).slice(0, REPORTED_ROWS).map(toKeyLoad),
      keys: this.#keys.read(isVisible).slice(0, REPORTED_ROWS).map(toKeyLoad),
    };
  }

  #rowOf({ source }: RequestRecord, identity: Identity): ClientRow {
    const known = this.#clients.get(this.#ids.get(identity) ?? "");
    if (known !== undefined) return known;
    // Two tokens with one subject can belong to different tenants, who must not see each other.
    const tenant = this.#tenantOf(identity);
    const id = idOf(tenant, clientKey(identity));
    this.#ids.set(identity, id);
    const row = { identity, tenant, address: source.peer.remoteAddress ?? "", usage: noUsage() };
    return this.#clients.get(id) ?? this.#clients.insert(id, row);
  }

  /** Counts a request once for each of its keys and prefixes, which share its size and its time. */
  #sample({ permissions }: RequestRecord, { tenant, identity }: ClientRow, usage: Usage): void {
    const names = namesOf(permissions, Buffer.byteLength(tenant ?? ""));
    const { subject } = identity;
    const count = (table: UsageTable<KeyRow>, name: string, share: number): void => {
      const id = idOf(tenant, name);
      const row =
        table.get(id) ?? table.insert(id, { tenant, name, subject, lead: 0, usage: noUsage() });
      addUsage(row.usage, usage, share);
      row.usage.requests += (1 - share) * usage.requests;
      row.usage.conflicts += (1 - share) * usage.conflicts;
      row.lead += row.subject === subject ? workOf(usage) : -workOf(usage);
      if (row.lead < 0) [row.subject, row.lead] = [subject, -row.lead];
    };
    const shares = new Map<string, number>();
    for (const [name, isKey] of names) {
      if (isKey) count(this.#keys, name, 1 / names.size);
      for (const prefix of prefixesOf(name))
        shares.set(prefix, (shares.get(prefix) ?? 0) + 1 / names.size);
    }
    for (const [prefix, share] of shares) count(this.#prefixes, prefix, share);
  }
}

function idOf(tenant: string | null, name: string): string {
  return tenant === null ? `:${name}` : `${tenant.length}:${tenant}${name}`;
}
