/** What a person on call asks of running nodes: their load, a CPU profile, and a detailed log. */
import {
  type JsonSchema,
  jsonObject,
  type LogLevelBody,
  type LogLevels,
  logLevelBodySchema,
  logLevelsSchema,
  type MemberLoad,
  prefixEnd,
  type Resources,
  type StoreLoad,
  storeLoadSchema,
} from "@kvcluster/protocol";
import Type from "typebox";
import type { Config } from "../../config/index.ts";
import { type ServiceRuntime, sleep } from "../../replica/index.ts";
import type { MemberQueries, Query, ReportQuery } from "../admin/member-queries.ts";
import { findMember } from "../admin/membership.ts";
import { ApiError } from "../api-error.ts";
import type { Authorizer } from "../authorization.ts";
import type { Context } from "../context.ts";
import { ADMIN_PERMISSIONS, type Gate } from "../gate.ts";
import { Limiter } from "../limits/limiter.ts";
import type { Watches } from "../watch/hub.ts";
import { isVisibleIn, type LoadView } from "./load-tracker.ts";
import type { RequestMonitor, ServiceLog } from "./request-monitor.ts";

/** What only the node's process can measure. */
export interface ProcessProbe {
  resources(): Resources;
  /**
   * Profiles the main thread, and returns a gzipped `.cpuprofile` in base64.
   * @throws ApiError OVERLOADED if a profile is being taken already
   */
  profile(durationMs: number): Promise<string>;
}

interface DiagnosticsOptions {
  readonly runtime: ServiceRuntime;
  readonly config: Config;
  readonly log: ServiceLog;
  readonly authorizer: Pick<Authorizer, "historyFloors">;
  readonly queries: MemberQueries;
  readonly monitor: RequestMonitor;
  readonly watches: Pick<Watches, "groups">;
  readonly probe?: ProcessProbe | undefined;
}

/** Gets the report of another shard. */
type AskShard = (context: Context, shard: number, view: LoadView) => Promise<StoreLoad>;

/** Maximum duration of a CPU profile. */
export const PROFILE_MS_MAX = 30_000;
/** How long a report waits for a member and for a shard. Our client tries another node after 2.5 s. */
const REPORT_MS = { member: 1500, shard: 2000 } as const;
/** The pause before each report for a tenant. A report passes all watches of all members. */
const TENANT_PAUSE_MS = 400;
const REPORTED_WATCHES = 10;

const viewSchema: JsonSchema<LoadView> = jsonObject({
  tenant: Type.Union([Type.String(), Type.Null()]),
  isRelative: Type.Boolean(),
});

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export class Diagnostics {
  readonly #gate: Gate;
  readonly #options: DiagnosticsOptions;
  readonly #load: ReportQuery<LoadView, MemberLoad>;
  readonly #logLevel: ReportQuery<LogLevelBody, LogLevels["members"][number]>;
  readonly #profile: Query<number, string>;
  /** A report opens a connection to every member, so tenants must leave some for administrators. */
  readonly #tenantReports = new Limiter({ name: "load reports", total: 1, waitingMax: 64 });
  /** The revision of the latest deletion of a tenant that this node has acted on. */
  #deletedAt = 0;
  #cancelReset: (() => void) | undefined;

  constructor(gate: Gate, options: DiagnosticsOptions) {
    const { queries } = options;
    this.#gate = gate;
    this.#options = options;
    this.#load = queries.defineReport({
      name: "load",
      request: viewSchema,
      response: storeLoadSchema,
      timeoutMs: REPORT_MS.member,
      describe: ({ name }, view) => this.#describe(name, view),
    });
    this.#logLevel = queries.defineReport({
      name: "logLevel",
      request: logLevelBodySchema,
      response: logLevelsSchema,
      describe: ({ name }, body) => {
        if ((body.member ?? name) === name) this.#changeLogLevel(body);
        return { name, level: options.log.level };
      },
    });
    this.#profile = queries.define({
      name: "profile",
      request: Type.Unsafe<number>(Type.Integer({ minimum: 1, maximum: PROFILE_MS_MAX })),
      response: Type.Unsafe<string>(Type.String()),
      respond: (_node, durationMs) => this.#profileHere(durationMs),
    });
  }

  /**
   * Reports the load of all members of all shards. A tenant gets only that of its own clients.
   * @throws ApiError FORBIDDEN unless the caller is an administrator, or may read its whole tenant
   */
  async load(context: Context, askShard: AskShard): Promise<StoreLoad> {
    const { identity, deadline, peer } = context;
    const isAdmin = identity === null || this.#gate.isAdmin(context);
    const tenant = isAdmin ? null : this.#options.monitor.tenantOf(identity);
    if (tenant === null) {
      this.#gate.check(context, ADMIN_PERMISSIONS);
      return await this.#collect(context, { tenant, isRelative: false }, askShard);
    }
    const start = Buffer.from(tenant);
    this.#gate.check(context, [{ verb: "read", ranges: [{ start, end: prefixEnd(start) }] }]);
    await context.confirmUser?.(deadline);
    const view = { tenant, isRelative: identity?.namespace !== undefined };
    const { members, silent } = await this.#tenantReports.run(context, async () => {
      await sleep(this.#options.runtime, TENANT_PAUSE_MS);
      return await this.#collect({ identity, deadline, peer }, view, askShard);
    });
    // The reasons can name the members' addresses.
    return { members, silent: silent.map(({ name }) => ({ name, why: "it didn't respond" })) };
  }

  /**
   * Reports the load of this shard's members.
   * @throws ApiError FORBIDDEN without `admin`
   */
  shardLoad(context: Context, view: LoadView): Promise<StoreLoad> {
    return this.#load(context, "cluster", view);
  }

  /**
   * Changes the log level of this shard's members for some time.
   * @throws ApiError FORBIDDEN without `admin`, MEMBER_NOT_FOUND
   */
  async setLogLevel(context: Context, body: LogLevelBody): Promise<LogLevels> {
    this.#gate.nodeForAdmin(context);
    const member = body.member !== undefined && this.#memberOf(context, body.member).name;
    const about = { ...body, ...(member && { member }) };
    const act = () => this.#logLevel(context, "cluster", about);
    return await this.#gate.recordDelegated(context, { entry: { action: "logLevel", about }, act });
  }

  /**
   * Takes a CPU profile of a member, in the format of `ProcessProbe.profile`.
   * @throws ApiError FORBIDDEN without `admin`, MEMBER_NOT_FOUND, INVALID_PARAMETER, OVERLOADED
   */
  async profile(context: Context, idOrName: string, durationMs: number): Promise<string> {
    const { id, name } = this.#memberOf(context, idOrName);
    if (context.deadline.leftMs <= durationMs)
      throw new ApiError("INVALID_PARAMETER", "the timeout must be longer than the duration");
    const act = (): Promise<string> =>
      name === this.#options.config.name
        ? this.#profileHere(durationMs)
        : this.#profile(id, durationMs, context.deadline).catch((cause: unknown) => {
            const why = `${name} sent no profile: ${messageOf(cause)}`;
            throw new ApiError("OVERLOADED", why, { cause });
          });
    const entry = { action: "profile", about: { member: name, durationMs } };
    return await this.#gate.recordDelegated(context, { entry, act });
  }

  /** Keeps a new tenant from seeing the keys of a deleted one that had the same prefix. */
  forgetDeletedTenants(): void {
    const deletedAt = this.#options.authorizer.historyFloors().at(-1)?.revision ?? 0;
    if (deletedAt > this.#deletedAt) this.#options.monitor.clear();
    this.#deletedAt = Math.max(deletedAt, this.#deletedAt);
  }

  #memberOf(context: Context, idOrName: string): ReturnType<typeof findMember> {
    return findMember(this.#gate.replicaForAdmin(context).status().raft, idOrName);
  }

  /** Asks all shards, for a caller that is authorized to see `view`. */
  async #collect(caller: Context, view: LoadView, askShard: AskShard): Promise<StoreLoad> {
    const context = { ...caller, deadline: caller.deadline.within(REPORT_MS.shard) };
    this.#gate.admitForwarded(context);
    const topology = this.#gate.isSharded ? this.#gate.shardsForAdmin(context)?.topology : null;
    const others = topology?.shards.filter((shard) => shard !== topology.own) ?? [];
    const reports = await Promise.all([
      this.shardLoad(context, view),
      ...others.map(({ number }) =>
        askShard(context, number, view).catch((error: unknown) => ({
          members: [],
          silent: [{ name: `shard ${number}`, why: messageOf(error) }],
        })),
      ),
    ]);
    return {
      members: reports.flatMap(({ members }) => members),
      silent: reports.flatMap(({ silent }) => silent),
    };
  }

  #describe(name: string, view: LoadView): MemberLoad {
    const { config, monitor, watches, probe } = this.#options;
    if (view.tenant !== null) this.forgetDeletedTenants();
    const resources = view.tenant === null && probe?.resources();
    const groups = watches.groups({
      includes: (identity) => isVisibleIn(view, { tenant: monitor.tenantOf(identity) }),
      hiddenBytes: view.isRelative ? Buffer.byteLength(view.tenant ?? "") : 0,
    });
    return {
      name,
      shard: Math.max(0, config.sharding.shard),
      ...monitor.read(view),
      watches: groups.slice(0, REPORTED_WATCHES),
      ...(resources && { resources }),
    };
  }

  #changeLogLevel({ level, durationMs }: LogLevelBody): void {
    const { log, runtime, config } = this.#options;
    const reset = (): void => {
      log.level = config.logLevel;
      log.info({ logLevel: config.logLevel }, "the configured log level applies again");
    };
    log.info({ logLevel: level, durationMs }, "an administrator has changed the log level");
    log.level = level;
    this.#cancelReset?.();
    this.#cancelReset = runtime.after(durationMs, reset, "background");
  }

  async #profileHere(durationMs: number): Promise<string> {
    const { probe } = this.#options;
    if (probe === undefined) throw new ApiError("STARTING", "this node isn't serving");
    return await probe.profile(durationMs);
  }
}
