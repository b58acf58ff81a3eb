/**
 * Measures what each tenant uses on this node, and collects the other members' numbers for
 * administrators. It adds to a request only the cost of one counter.
 */
import {
  type ClusterTenants,
  MEASURED_TENANTS_MAX,
  NAMESPACE_BYTES_MAX,
  type Tenant,
  type TenantUsage,
  tenantReportSchema,
} from "@kvcluster/protocol";
import { toBound } from "../../kv/index.ts";
import type { PrefixObserver } from "../../replica/index.ts";
import type { Clients } from "../admission/clients.ts";
import type { Authorizer } from "../authorization.ts";
import type { Context } from "../context.ts";
import {
  type MemberQueries,
  noParameters,
  type ReportQuery,
  type Scope,
} from "./member-queries.ts";

interface TenantsOptions {
  readonly queries: MemberQueries;
  readonly authorizer: Pick<Authorizer, "version" | "tenants">;
  readonly clients: Pick<Clients, "followTenants" | "tenantActivity">;
  /** Counts the tenants' keys. If omitted, they have none. */
  readonly observer?: PrefixObserver | undefined;
}

/** A tenant's usage on this node, with its name. */
export interface NamedUsage extends TenantUsage {
  readonly name: string;
}

export class Tenants {
  readonly #options: TenantsOptions;
  readonly #members: ReportQuery<null, ClusterTenants["members"][number]>;
  #version: unknown = null;
  #all: readonly Tenant[] = [];
  #measured: readonly Tenant[] = [];

  constructor(options: TenantsOptions) {
    this.#options = options;
    this.#members = options.queries.defineReport({
      name: "tenants",
      request: noParameters,
      response: tenantReportSchema,
      describe: ({ name }) => ({ name, usage: this.usage().map(({ name: _, ...own }) => own) }),
    });
  }

  /** Starts to measure new tenants, if the access rules have changed. Call it every second. */
  refresh(): void {
    const { authorizer, clients, observer } = this.#options;
    const version = authorizer.version();
    if (version === this.#version) return;
    this.#version = version;
    this.#all = authorizer.tenants();
    // The limits keep a report below the 1 MiB of a query between members.
    this.#measured = this.#all
      .filter(({ prefix }) => Buffer.byteLength(prefix) <= NAMESPACE_BYTES_MAX)
      .slice(0, MEASURED_TENANTS_MAX);
    const prefixes = this.#measured.map(({ prefix }) => prefix);
    clients.followTenants(prefixes);
    observer?.observe(prefixes.map((prefix) => Buffer.from(prefix)));
  }

  /** Returns each measured tenant's usage on this node, sorted by prefix. */
  usage(): readonly NamedUsage[] {
    this.refresh();
    const stored = this.#options.observer?.observed();
    const activity = this.#options.clients.tenantActivity();
    const storedBy = (prefix: string) =>
      stored?.get(toBound(Buffer.from(prefix))) ?? { keys: 0, bytes: 0 };
    /** The tenants whose prefixes enclose the current one, the innermost last. */
    const outer: { readonly prefix: string; keys: number; bytes: number }[] = [];
    return this.#measured.map(({ name, prefix }) => {
      const { requests = 0, watches = 0, rejections = 0 } = activity.get(prefix) ?? {};
      const own = { name, prefix, ...storedBy(prefix), requests, watches, rejections };
      while (!prefix.startsWith(outer.at(-1)?.prefix ?? "")) outer.pop();
      const parent = outer.at(-1);
      if (parent !== undefined) {
        parent.keys = Math.max(0, parent.keys - own.keys);
        parent.bytes = Math.max(0, parent.bytes - own.bytes);
      }
      outer.push(own);
      return own;
    });
  }

  /**
   * Returns the tenants, and each member's numbers.
   * @throws ApiError FORBIDDEN without `admin`
   */
  async report(context: Context, scope: Scope): Promise<ClusterTenants> {
    const report = await this.#members(context, scope, null);
    return { tenants: this.#all, ...report };
  }
}
