/** Cluster administration: bootstrap, membership, leadership and access rules. */
import type {
  AccessResponse,
  AccessRules,
  AddMemberBody,
  AddMemberResponse,
  BackupStatus,
  ChangeResponse,
  Claims,
  ClusterHistory,
  ClusterSecurity,
  ClusterTenants,
  JoinBody,
  KeyLocation,
  LeaderResponse,
  LogLevelBody,
  LogLevels,
  MemberAddressesBody,
  MoveRequest,
  NodeIdentity,
  RecoverShardsRequest,
  RoleInfo,
  RoleRequest,
  ShardingRequest,
  ShardsResponse,
  StoreLoad,
  UserInfo,
  UserRequest,
  Verb,
} from "@kvcluster/protocol";
import { AUTH_NAME_PATTERN, encodeKeyQuery, MEMBER_NAME_PATTERN, verbs } from "@kvcluster/protocol";
import {
  bytesRule,
  type Checks,
  callOptionsOf,
  check,
  durationRule,
  flagRule,
  objectRule,
  textRule,
} from "./argument-checks.ts";
import { type Bytes, toKey } from "./entries.ts";
import {
  decodeAccess,
  decodeAccessRules,
  decodeAddMember,
  decodeBackupStatus,
  decodeChange,
  decodeClusterHistory,
  decodeClusterSecurity,
  decodeClusterTenants,
  decodeIdentity,
  decodeKeyLocation,
  decodeLeader,
  decodeLogLevels,
  decodeRole,
  decodeRoles,
  decodeShards,
  decodeStoreLoad,
  decodeUser,
  decodeUsers,
} from "./http/decode-documents.ts";
import type { HttpResponse } from "./http/transport.ts";
import { type CallOptions, defaultClientLimits } from "./options.ts";
import type { Requester } from "./requester.ts";
import { jsonBody, jsonHeaders } from "./requests.ts";
import { type ShardOptions, shardRule, toShard } from "./shard-options.ts";

/** A member's ID or name. */
export type MemberRef = number | string;

function memberRule(member: unknown): string | null {
  const isId = Number.isSafeInteger(member) && Number(member) >= 1;
  const isName = typeof member === "string" && MEMBER_NAME_PATTERN.test(member);
  return isId || isName ? null : "a member's id or name";
}

function timeRule(time: unknown): string | null {
  return Number.isSafeInteger(time) && Number(time) >= 0 ? null : "milliseconds since 1970";
}

function memberPath(member: MemberRef): string {
  check("the member", member, memberRule);
  return `/v1/cluster/members/${member}`;
}

function nameRule(name: unknown): string | null {
  const isName = typeof name === "string" && name.isWellFormed() && AUTH_NAME_PATTERN.test(name);
  return isName ? null : "1 to 256 characters, without control characters";
}

function namedPath(collection: "users" | "roles", name: string): string {
  check("the name", name, nameRule);
  return `/v1/${collection}/${encodeURIComponent(name)}`;
}

/** Selects access rules. Without a field, all rules are selected. */
export interface AccessQuestion {
  /** Selects only the rules that allow this verb. `read` and `write` need a `key`. */
  readonly verb?: Verb;
  /** The key to check: only rules that allow reading or writing it are selected. */
  readonly key?: Bytes;
  /** Selects only the rules that match a token with these claims, such as `{ iss, sub }`. */
  readonly as?: Claims;
}

function isClaim(value: unknown): boolean {
  return Array.isArray(value)
    ? value.length > 0 && value.every(isClaim)
    : typeof value === "string";
}

const questionChecks: Checks<AccessQuestion> = {
  verb: (verb) => (verbs.some((one) => one === verb) ? null : verbs.join(" or ")),
  key: bytesRule,
  as: (claims) =>
    objectRule(claims) === null && Object.values(Object(claims)).every(isClaim)
      ? null
      : "claims: names with texts or lists of texts",
};

/**
 * `client.admin`. All but `access` and `load` need the `admin` verb. Changes have no idempotency key,
 * so they're retried only if they certainly had no effect. `bootstrap`, `join` and `drain` act on
 * the node that responds: call them on a client with that one endpoint.
 */
export class ClusterAdmin {
  readonly #requester: Requester;

  constructor(requester: Requester) {
    this.#requester = requester;
  }

  /**
   * Makes a blank node the only member of a new cluster.
   *
   * @returns The node's identity, with the new cluster ID.
   * @throws ALREADY_BOOTSTRAPPED if the node isn't blank.
   * @example
   * await client.admin.bootstrap();
   */
  async bootstrap(options: CallOptions = {}): Promise<NodeIdentity> {
    return decodeIdentity(await this.#post("/v1/cluster/bootstrap", null, options));
  }

  /**
   * Gives an empty node the identity that `addMember` has assigned to it.
   *
   * @param body The response of `addMember`, without `index`.
   * @throws ALREADY_BOOTSTRAPPED if the node isn't blank.
   * @throws STALE_ADMISSION if the identity was assigned before the node lost its data.
   * @example
   * await client.admin.join(JSON.parse(await readFile("admission.json", "utf8")));
   */
  async join(body: JoinBody, options: CallOptions = {}): Promise<NodeIdentity> {
    check("the admission", body, objectRule);
    return decodeIdentity(await this.#post("/v1/cluster/join", body, options));
  }

  /**
   * Adds a learner. The leader promotes it once it has caught up (Raft thesis, §4.2.1).
   *
   * @returns What the new node needs for `join`.
   * @throws CHANGE_REJECTED if another change is pending, or the name or an address is in use.
   * @example
   * await client.admin.addMember(JSON.parse(await readFile("member.json", "utf8")));
   */
  async addMember(member: AddMemberBody, options: ShardOptions = {}): Promise<AddMemberResponse> {
    check("the member", member, objectRule);
    return decodeAddMember(await this.#post("/v1/cluster/members", member, options));
  }

  /**
   * Promotes a learner to a voter.
   *
   * @throws MEMBER_NOT_FOUND, or CHANGE_REJECTED if the learner hasn't caught up.
   * @example
   * await client.admin.promote("node-4");
   */
  async promote(member: MemberRef, options: ShardOptions = {}): Promise<ChangeResponse> {
    return decodeChange(await this.#post(`${memberPath(member)}/promote`, null, options));
  }

  /**
   * Demotes a voter to a learner.
   *
   * @throws MEMBER_NOT_FOUND, or CHANGE_REJECTED if the change would endanger the quorum.
   * @example
   * await client.admin.demote("node-4");
   */
  async demote(member: MemberRef, options: ShardOptions = {}): Promise<ChangeResponse> {
    return decodeChange(await this.#post(`${memberPath(member)}/demote`, null, options));
  }

  /**
   * Removes a member. Its node can only return with an empty data directory.
   *
   * @throws MEMBER_NOT_FOUND, or CHANGE_REJECTED if the change would endanger the quorum.
   * @example
   * await client.admin.removeMember("node-4");
   */
  async removeMember(member: MemberRef, options: ShardOptions = {}): Promise<ChangeResponse> {
    const call = { kind: "write", method: "DELETE", path: memberPath(member) } as const;
    return decodeChange(await this.#requester.send(...toShard(call, options)));
  }

  /**
   * Changes the addresses at which a member is reached.
   *
   * @throws MEMBER_NOT_FOUND or CHANGE_REJECTED.
   * @example
   * await client.admin.updateMember("node-2", { peerAddress: "10.0.0.9:7001" });
   */
  async updateMember(
    member: MemberRef,
    addresses: MemberAddressesBody & ShardOptions,
  ): Promise<ChangeResponse> {
    callOptionsOf(addresses, { peerAddress: textRule, clientAddress: textRule, shard: shardRule });
    const { peerAddress: _peer, clientAddress: _client, ...options } = addresses;
    const { signal: _signal, timeoutMs: _timeoutMs, shard: _shard, ...body } = addresses;
    return decodeChange(await this.#send("PATCH", { path: memberPath(member), body }, options));
  }

  /**
   * Transfers the leadership (Raft thesis, §3.10).
   *
   * @param target A voter, or null to let the leader choose one.
   * @throws MEMBER_NOT_FOUND or CHANGE_REJECTED.
   * @example
   * await client.admin.transferLeader("node-2");
   */
  async transferLeader(
    target: MemberRef | null,
    options: ShardOptions = {},
  ): Promise<LeaderResponse> {
    if (target !== null) check("the target", target, memberRule);
    const body = target === null ? {} : { target };
    return decodeLeader(await this.#post("/v1/cluster/leader", body, options));
  }

  /**
   * Makes the node that responds give up the leadership and report that it isn't ready. It still
   * serves requests. `durationMs` ends the drain after that time; by default it lasts until a
   * restart.
   *
   * @example
   * await client.admin.drain({ durationMs: 60_000 });
   */
  async drain(
    options: CallOptions & { readonly durationMs?: number } = {},
  ): Promise<LeaderResponse> {
    const call = callOptionsOf(options, { durationMs: durationRule });
    const { durationMs } = options;
    const query = durationMs === undefined ? "" : `?duration=${durationMs}`;
    return decodeLeader(await this.#post(`/v1/cluster/drain${query}`, null, call));
  }

  /**
   * Returns the identity and the grants of this client's token. Needs no permission.
   *
   * @example
   * console.log(await client.admin.access());
   */
  async access(options: CallOptions = {}): Promise<AccessResponse> {
    const call = { kind: "read", method: "GET", path: "/v1/access" } as const;
    return decodeAccess(await this.#requester.send(call, options));
  }

  /**
   * Returns the policies and token keys that are in force.
   *
   * @example
   * console.log(await client.admin.accessRules({ verb: "write", key: "app/color" }));
   */
  async accessRules(question: AccessQuestion & CallOptions = {}): Promise<AccessRules> {
    const options = callOptionsOf(question, questionChecks);
    const { verb, key, as } = question;
    const parts = [
      ...(verb === undefined ? [] : [`verb=${verb}`]),
      ...(key === undefined ? [] : [`key=${encodeKeyQuery(toKey(key))}`]),
      ...(as === undefined ? [] : [`as=${encodeURIComponent(JSON.stringify(as))}`]),
    ];
    const path = `/v1/access/rules?${parts.join("&")}`;
    return decodeAccessRules(
      await this.#requester.send({ kind: "read", method: "GET", path }, options),
    );
  }

  /**
   * Returns all users, sorted by name.
   *
   * @example
   * console.log(await client.admin.users());
   */
  async users(options: CallOptions = {}): Promise<readonly UserInfo[]> {
    const call = { kind: "read", method: "GET", path: "/v1/users" } as const;
    return decodeUsers(await this.#requester.send(call, options)).users;
  }

  /**
   * Returns a user.
   *
   * @throws USER_NOT_FOUND.
   * @example
   * console.log(await client.admin.user("shop"));
   */
  async user(name: string, options: CallOptions = {}): Promise<UserInfo> {
    const call = { kind: "read", method: "GET", path: namedPath("users", name) } as const;
    return decodeUser(await this.#requester.send(call, options));
  }

  /**
   * Creates or replaces a user. Repeating the call changes nothing.
   *
   * @param options.create Fails with USER_EXISTS instead of replacing a user.
   * @throws ROLE_NOT_FOUND or TOO_MANY_USERS; with `ifUnchanged`, USER_NOT_FOUND or
   * CONDITION_FAILED.
   * @example
   * await client.admin.putUser("shop", { roles: ["shop"] });
   */
  async putUser(
    name: string,
    user: UserRequest,
    options: CallOptions & { readonly create?: boolean } = {},
  ): Promise<UserInfo> {
    check("the user", user, objectRule);
    const call = callOptionsOf(options, { create: flagRule });
    const path = `${namedPath("users", name)}${options.create ? "?create=true" : ""}`;
    return decodeUser(await this.#send("PUT", { path, body: user }, call));
  }

  /**
   * Deletes a user, which ends its tokens and streams.
   *
   * @throws USER_NOT_FOUND.
   * @example
   * await client.admin.deleteUser("shop");
   */
  async deleteUser(name: string, options: CallOptions = {}): Promise<void> {
    await this.#send("DELETE", { path: namedPath("users", name), body: null }, options);
  }

  /**
   * Returns all roles, sorted by name.
   *
   * @example
   * console.log(await client.admin.roles());
   */
  async roles(options: CallOptions = {}): Promise<readonly RoleInfo[]> {
    const call = { kind: "read", method: "GET", path: "/v1/roles" } as const;
    return decodeRoles(await this.#requester.send(call, options)).roles;
  }

  /**
   * Returns a role.
   *
   * @throws ROLE_NOT_FOUND.
   * @example
   * console.log(await client.admin.role("shop"));
   */
  async role(name: string, options: CallOptions = {}): Promise<RoleInfo> {
    const call = { kind: "read", method: "GET", path: namedPath("roles", name) } as const;
    return decodeRole(await this.#requester.send(call, options));
  }

  /**
   * Creates or replaces a role. Repeating the call changes nothing.
   *
   * @throws TOO_MANY_USERS.
   * @example
   * await client.admin.putRole("shop", {
   *   permissions: [{ key: "/shop/", prefix: true, verbs: ["read", "write"] }],
   * });
   */
  async putRole(name: string, role: RoleRequest, options: CallOptions = {}): Promise<RoleInfo> {
    check("the role", role, objectRule);
    const path = namedPath("roles", name);
    return decodeRole(await this.#send("PUT", { path, body: role }, options));
  }

  /**
   * Deletes a role, and revokes it from all users.
   *
   * @throws ROLE_NOT_FOUND.
   * @example
   * await client.admin.deleteRole("shop");
   */
  async deleteRole(name: string, options: CallOptions = {}): Promise<void> {
    await this.#send("DELETE", { path: namedPath("roles", name), body: null }, options);
  }

  /**
   * Hides the history of a deleted tenant's prefix, so that the next tenant can't read it. Delete
   * the keys first. Nested tenants, and clients that may read the whole store, aren't affected.
   *
   * @example
   * await client.admin.hideHistory("/red/");
   */
  async hideHistory(prefix: string, options: CallOptions = {}): Promise<void> {
    const path = `/v1/tenants/history?prefix=${encodeKeyQuery(toKey(prefix))}`;
    await this.#send("DELETE", { path, body: null }, options);
  }

  /**
   * Returns the recent metrics of all members, such as request rates and fsync times. Members that
   * didn't respond are listed in `silent`. Needs the `admin` verb.
   *
   * @param options.everyMs The sampling interval: 5,000 (the default), 120,000 or 1,800,000.
   * @param options.sinceMs Returns only samples after this time, in milliseconds since 1970.
   * @example
   * console.log(await client.admin.history({ everyMs: 120_000 }));
   */
  async history(
    options: ShardOptions & { readonly everyMs?: number; readonly sinceMs?: number } = {},
  ): Promise<ClusterHistory> {
    callOptionsOf(options, { everyMs: durationRule, sinceMs: timeRule, shard: shardRule });
    const { everyMs = 5_000, sinceMs = 0, ...call } = options;
    const path = `/v1/cluster/history?every=${everyMs}&since=${sinceMs}`;
    return decodeClusterHistory(
      await this.#requester.send(...toShard({ kind: "read", method: "GET", path }, call)),
    );
  }

  /**
   * Returns each member's clock, certificates, encryption keys and audit log status. Members that
   * didn't respond are listed in `silent`. Needs the `admin` verb.
   *
   * @example
   * console.log(await client.admin.security());
   */
  async security(options: ShardOptions = {}): Promise<ClusterSecurity> {
    const call = { kind: "read", method: "GET", path: "/v1/cluster/security" } as const;
    return decodeClusterSecurity(await this.#requester.send(...toShard(call, options)));
  }

  /**
   * Returns the tenants, and what each uses on each member of one shard. Needs the `admin` verb.
   *
   * @example
   * console.log((await client.admin.tenants()).tenants);
   */
  async tenants(options: ShardOptions = {}): Promise<ClusterTenants> {
    const call = { kind: "read", method: "GET", path: "/v1/cluster/tenants" } as const;
    return decodeClusterTenants(await this.#requester.send(...toShard(call, options)));
  }

  /**
   * Returns the busiest clients, prefixes and keys of every member of every shard, and their slow
   * requests. A client that may read all keys of its tenant gets the load of that tenant.
   *
   * @example
   * console.log((await client.admin.load()).members[0]?.clients);
   */
  async load(options: CallOptions = {}): Promise<StoreLoad> {
    const call = { kind: "read", method: "GET", path: "/v1/load" } as const;
    return decodeStoreLoad(await this.#requester.send(call, options));
  }

  /**
   * Changes the log level of one shard's members for some time.
   *
   * @throws MEMBER_NOT_FOUND.
   * @example
   * await client.admin.setLogLevel({ level: "debug", durationMs: 60_000 });
   */
  async setLogLevel(body: LogLevelBody, options: ShardOptions = {}): Promise<LogLevels> {
    check("the change", body, objectRule);
    const request = { path: "/v1/cluster/log-level", body };
    return decodeLogLevels(await this.#send("PUT", request, options));
  }

  /**
   * Takes a CPU profile of a member for `durationMs`, at most 30 s.
   *
   * @returns The contents of a `.cpuprofile` file.
   * @throws MEMBER_NOT_FOUND.
   * @example
   * const profile = await client.admin.profile("node-1", { durationMs: 100 });
   * console.log(profile.length);
   */
  async profile(
    member: MemberRef,
    options: ShardOptions & { readonly durationMs: number },
  ): Promise<Uint8Array> {
    callOptionsOf(options, { durationMs: durationRule, shard: shardRule });
    const { durationMs, ...rest } = options;
    check("durationMs", durationMs, durationRule);
    const path = `${memberPath(member)}/profile?duration=${durationMs}`;
    const call = { kind: "read", method: "GET", path, isLong: true } as const;
    const timeoutMs = durationMs + defaultClientLimits.timeoutMs;
    return (await this.#requester.send(...toShard(call, { timeoutMs, ...rest }))).body;
  }

  /**
   * Returns the shards, their ranges and the running move. An unsharded store has one shard. Needs
   * the `admin` verb.
   *
   * @example
   * console.log((await client.admin.shards()).ranges);
   */
  async shards(options: CallOptions = {}): Promise<ShardsResponse> {
    const call = { kind: "read", method: "GET", path: "/v1/shards" } as const;
    return decodeShards(await this.#requester.send(call, options));
  }

  /**
   * Returns the shard that owns a key, which needn't exist. Needs the `admin` verb.
   *
   * @example
   * console.log((await client.admin.locate("users/anna/name")).shard);
   */
  async locate(key: Bytes, options: CallOptions = {}): Promise<KeyLocation> {
    const path = `/v1/shards/locate?key=${encodeKeyQuery(toKey(key))}`;
    return decodeKeyLocation(
      await this.#requester.send({ kind: "read", method: "GET", path }, options),
    );
  }

  /**
   * Sets the shards other than shard 0, or the hints for the balancer. An omitted field keeps its
   * value. The data moves in the background, until the status reports `settled`.
   *
   * @throws SHARDING_INVALID, SHARDING_CONFLICT or SHARD_UNAVAILABLE.
   * @example
   * await client.admin.configureShards({ prefixes: ["users/"] });
   */
  async configureShards(body: ShardingRequest, options: CallOptions = {}): Promise<ShardsResponse> {
    check("the shards", body, objectRule);
    return decodeShards(await this.#send("PUT", { path: "/v1/shards", body }, options));
  }

  /**
   * Replaces shards that have lost their quorum with new clusters that were rebuilt from their
   * surviving data, the archive or a backup, or that are empty. This compacts the store. The
   * response's `losses` lists the affected ranges.
   *
   * @throws SHARDING_CONFLICT or SHARD_UNAVAILABLE.
   * @example
   * await client.admin.recoverShards(JSON.parse(process.env["SHARDS"] ?? ""));
   */
  async recoverShards(
    body: RecoverShardsRequest,
    options: CallOptions = {},
  ): Promise<ShardsResponse> {
    check("the shards", body, objectRule);
    return decodeShards(await this.#send("POST", { path: "/v1/shards/recover", body }, options));
  }

  /**
   * Starts to move all keys with a prefix to a shard. The move has ended when `requested` is null.
   *
   * @throws SHARDING_INVALID, SHARDING_CONFLICT or SHARD_UNAVAILABLE.
   * @example
   * await client.admin.moveRange({ prefix: "users/anna/", shard: 2 });
   */
  async moveRange(body: MoveRequest, options: CallOptions = {}): Promise<ShardsResponse> {
    check("the move", body, objectRule);
    return decodeShards(await this.#post("/v1/shards/move", body, options));
  }

  /**
   * Cancels the running move of a key range, unless the new shard already owns the range.
   *
   * @throws SHARDING_CONFLICT if no move is running.
   * @example
   * await client.admin.cancelMove();
   */
  async cancelMove(options: CallOptions = {}): Promise<ShardsResponse> {
    return decodeShards(
      await this.#send("DELETE", { path: "/v1/shards/move", body: null }, options),
    );
  }

  /**
   * Returns the state of continuous backups: the restorable periods, and each shard's lag.
   *
   * @example
   * console.log((await client.admin.backupStatus()).periods);
   */
  async backupStatus(options: CallOptions = {}): Promise<BackupStatus> {
    const call = { kind: "read", method: "GET", path: "/v1/backup" } as const;
    return decodeBackupStatus(await this.#requester.send(call, options));
  }

  /**
   * Asks each shard to upload all writes so far to the backup archive, and to verify that by
   * listing the archive. The flush is done once the backup status has `isFlushing: false`.
   *
   * @example
   * await client.admin.flushBackup();
   */
  async flushBackup(options: CallOptions = {}): Promise<BackupStatus> {
    return decodeBackupStatus(await this.#post("/v1/backup/flush", null, options));
  }

  /**
   * Requests a full backup of every shard. It has ended when `runningFull` is null again.
   *
   * @throws BACKUP_DISABLED if the nodes have no archive.
   * @example
   * await client.admin.startFullBackup();
   */
  async startFullBackup(options: CallOptions = {}): Promise<BackupStatus> {
    return decodeBackupStatus(await this.#post("/v1/backup/full", null, options));
  }

  /**
   * Makes the whole store read-only, so that a standby can take over without losing a write.
   * Writes then fail with DEMOTED.
   *
   * @example
   * await client.admin.demoteCluster();
   */
  async demoteCluster(options: CallOptions = {}): Promise<BackupStatus> {
    return decodeBackupStatus(await this.#post("/v1/backup/demote", null, options));
  }

  /**
   * Makes a demoted (read-only) store writable, once the archive records that, so that no standby
   * takes over and misses writes. Until then, and after a standby was promoted, it fails with
   * `DEMOTED`. `force` doesn't wait for the archive: stop all standbys first.
   *
   * @example
   * await client.admin.promoteCluster();
   */
  async promoteCluster(
    options: CallOptions & { readonly force?: boolean } = {},
  ): Promise<BackupStatus> {
    const call = callOptionsOf(options, { force: flagRule });
    const path = `/v1/backup/promote${options.force ? "?force=true" : ""}`;
    return decodeBackupStatus(await this.#post(path, null, call));
  }

  #post(path: string, body: object | null, options: ShardOptions): Promise<HttpResponse> {
    return this.#send("POST", { path, body }, options);
  }

  #send(
    method: "POST" | "PUT" | "PATCH" | "DELETE",
    request: { readonly path: string; readonly body: object | null },
    options: ShardOptions,
  ): Promise<HttpResponse> {
    const { path, body } = request;
    const content =
      body === null ? { headers: {}, body: null } : { headers: jsonHeaders, body: jsonBody(body) };
    return this.#requester.send(...toShard({ kind: "write", method, path, ...content }, options));
  }
}
