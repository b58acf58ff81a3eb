/**
 * Bootstrap, membership, leadership, and who may do what. What changes something is repeated only
 * when it certainly had no effect. Bootstrap and join concern one node, so use a client of that one
 * endpoint.
 */
import type {
  AccessResponse,
  AccessRules,
  AddMemberBody,
  AddMemberResponse,
  ChangeResponse,
  Claims,
  JoinBody,
  LeaderResponse,
  MemberAddressesBody,
  NodeIdentity,
  Verb,
} from "@kvcluster/protocol";
import { encodeKeyQuery, MEMBER_NAME_PATTERN, verbs } from "@kvcluster/protocol";
import {
  bytesRule,
  type Checks,
  callOptionsOf,
  check,
  durationRule,
  objectRule,
  textRule,
} from "./argument-checks.ts";
import { type Bytes, toKey } from "./entries.ts";
import {
  decodeAccess,
  decodeAccessRules,
  decodeAddMember,
  decodeChange,
  decodeIdentity,
  decodeLeader,
} from "./http/decode-documents.ts";
import type { HttpResponse } from "./http/exchange.ts";
import type { CallOptions } from "./options.ts";
import type { Requester } from "./requester.ts";
import { jsonBody, jsonHeaders } from "./requests.ts";

/** A member's id, or its name. */
export type MemberRef = number | string;

function memberRule(member: unknown): string | null {
  const isId = Number.isSafeInteger(member) && Number(member) >= 1;
  const isName = typeof member === "string" && MEMBER_NAME_PATTERN.test(member);
  return isId || isName ? null : "a member's id or name";
}

function memberPath(member: MemberRef): string {
  check("the member", member, memberRule);
  return `/v1/cluster/members/${member}`;
}

/** Which rules are wanted. */
export interface AccessQuestion {
  /** Only those that allow this. `read` and `write` need a key. */
  readonly verb?: Verb;
  readonly key?: Bytes;
  /** Only those that match a token with these claims, such as `{ iss, sub }`. */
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

export class ClusterAdmin {
  readonly #requester: Requester;

  constructor(requester: Requester) {
    this.#requester = requester;
  }

  /** Makes a cluster of one of a blank node. @throws ALREADY_BOOTSTRAPPED */
  async bootstrap(options: CallOptions = {}): Promise<NodeIdentity> {
    return decodeIdentity(await this.#post("/v1/cluster/bootstrap", null, options));
  }

  /** Gives a blank node the identity that adding it responded. @throws ALREADY_BOOTSTRAPPED */
  async join(body: JoinBody, options: CallOptions = {}): Promise<NodeIdentity> {
    check("the admission", body, objectRule);
    return decodeIdentity(await this.#post("/v1/cluster/join", body, options));
  }

  /** Admits a node as a learner; it becomes a voter by itself once it has caught up. */
  async addMember(member: AddMemberBody, options: CallOptions = {}): Promise<AddMemberResponse> {
    check("the member", member, objectRule);
    return decodeAddMember(await this.#post("/v1/cluster/members", member, options));
  }

  /** Makes a learner a voter now. @throws CHANGE_REJECTED while it lags */
  async promote(member: MemberRef, options: CallOptions = {}): Promise<ChangeResponse> {
    return decodeChange(await this.#post(`${memberPath(member)}/promote`, null, options));
  }

  /** Makes a voter a learner. */
  async demote(member: MemberRef, options: CallOptions = {}): Promise<ChangeResponse> {
    return decodeChange(await this.#post(`${memberPath(member)}/demote`, null, options));
  }

  async removeMember(member: MemberRef, options: CallOptions = {}): Promise<ChangeResponse> {
    const call = { kind: "write", method: "DELETE", path: memberPath(member) } as const;
    return decodeChange(await this.#requester.send(call, options));
  }

  async updateMember(
    member: MemberRef,
    addresses: MemberAddressesBody & CallOptions,
  ): Promise<ChangeResponse> {
    const options = callOptionsOf(addresses, { peerAddress: textRule, clientAddress: textRule });
    const { signal: _signal, timeoutMs: _timeoutMs, ...body } = addresses;
    return decodeChange(await this.#send("PATCH", { path: memberPath(member), body }, options));
  }

  /** Hands leadership to a voter; null: to the best one. */
  async transferLeader(
    target: MemberRef | null,
    options: CallOptions = {},
  ): Promise<LeaderResponse> {
    if (target !== null) check("the target", target, memberRule);
    const body = target === null ? {} : { target };
    return decodeLeader(await this.#post("/v1/cluster/leader", body, options));
  }

  /**
   * Makes the responding node hand leadership over and fail its readiness. It still serves
   * requests. With `durationMs`, it may be ready again after that time.
   */
  async drain(
    options: CallOptions & { readonly durationMs?: number } = {},
  ): Promise<LeaderResponse> {
    const call = callOptionsOf(options, { durationMs: durationRule });
    const { durationMs } = options;
    const query = durationMs === undefined ? "" : `?duration=${durationMs}`;
    return decodeLeader(await this.#post(`/v1/cluster/drain${query}`, null, call));
  }

  /** What the token of this client may do. Any token may ask. */
  async access(options: CallOptions = {}): Promise<AccessResponse> {
    const call = { kind: "read", method: "GET", path: "/v1/access" } as const;
    return decodeAccess(await this.#requester.send(call, options));
  }

  /** The policies and keys in force, or those that allow something. */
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

  #post(path: string, body: object | null, options: CallOptions): Promise<HttpResponse> {
    return this.#send("POST", { path, body }, options);
  }

  #send(
    method: "POST" | "PATCH",
    request: { readonly path: string; readonly body: object | null },
    options: CallOptions,
  ): Promise<HttpResponse> {
    const { path, body } = request;
    const content =
      body === null ? { headers: {}, body: null } : { headers: jsonHeaders, body: jsonBody(body) };
    return this.#requester.send({ kind: "write", method, path, ...content }, options);
  }
}
