/**
 * Keeps the loss of a namespace from widening access. Grants are relative to a client's namespace,
 * which may come from another rule, so without that rule they would apply to the whole store. The
 * store therefore records a binding for each rule that gives a namespace. Once the rule is gone,
 * its clients have no grants outside of that namespace, until the policies file releases it. Pure.
 */
import { USER_ISSUER } from "@kvcluster/protocol";
import type { Binding, Directory } from "../../service/index.ts";
import {
  CERTIFICATE_ISSUER,
  type CompiledPolicy,
  compilePolicy,
  grantsOfPolicies,
  namespacesOfPolicies,
  type PolicySet,
} from "./policies.ts";

/** The bindings as one node knows them. */
export interface KnownBindings {
  /** The store's, as this node last saw them. */
  readonly stored: readonly Binding[];
  /** Those of the policies that this node has loaded, until the store has them. */
  readonly unsaved: readonly Binding[];
}

export interface Bindings extends KnownBindings {
  /** What the store should have in place of its bindings. Null if they're current. */
  readonly wanted: readonly Binding[] | null;
  /** Those whose rule is gone, as policies without grants. */
  readonly lost: readonly CompiledPolicy[];
}

export const noBindings: Bindings = { stored: [], unsaved: [], wanted: null, lost: [] };

/** A user's password and its certificate have the same roles, so a namespace confines both. */
export const LOGIN_ISSUERS: readonly string[] = [CERTIFICATE_ISSUER, USER_ISSUER];

/** Identifies a binding's rule. A rule that gets another namespace is still the same rule. */
function ruleOf({ source, match }: Binding): string {
  return `${match}${source}`;
}

function idOf(binding: Binding): string {
  return `${JSON.stringify(binding.namespace)}${ruleOf(binding)}`;
}

function distinct(bindings: readonly Binding[]): readonly Binding[] {
  return [...new Map(bindings.map((one) => [idOf(one), one])).values()];
}

/** Returns a binding for each subject, so that an edit of a list leaves the others' unchanged. */
function bindingsOf({ policies }: PolicySet): readonly Binding[] {
  return policies.flatMap(({ name, match, namespace }) => {
    if (namespace === undefined) return [];
    const claims = Object.keys(match).sort();
    return [match["sub"]].flat().map((sub) => ({
      source: `policy ${name}`,
      match: JSON.stringify({ ...match, sub }, claims),
      namespace,
    }));
  });
}

/** Adds the policies' bindings to the known ones, and drops the released ones. */
function merge(known: readonly Binding[], policies: PolicySet): readonly Binding[] {
  const live = bindingsOf(policies);
  const [liveIds, released] = [new Set(live.map(idOf)), new Set(policies.releasedNamespaces)];
  const kept = known.filter((one) => !released.has(one.namespace) || liveIds.has(idOf(one)));
  return distinct([...kept, ...live]);
}

function toPolicy({ source, match, namespace }: Binding): CompiledPolicy {
  return compilePolicy({ name: source, match: JSON.parse(match), namespace, grants: [] });
}

/**
 * Returns a node's bindings after a change of its policies or of the stored bindings.
 * @param stored undefined while the node can't read them
 */
export function followBindings(
  before: KnownBindings,
  policies: PolicySet,
  stored: readonly Binding[] = before.stored,
): Bindings {
  const all = merge([...stored, ...before.unsaved], policies);
  const storedIds = new Set(stored.map(idOf));
  const liveRules = new Set(bindingsOf(policies).map(ruleOf));
  const unsaved = all.filter((one) => !storedIds.has(idOf(one)));
  return {
    stored,
    unsaved,
    wanted: unsaved.length === 0 && all.length === stored.length ? null : all,
    lost: all.filter((one) => !liveRules.has(ruleOf(one))).map(toPolicy),
  };
}

/** Returns the bindings to store with a change of the users. */
export function bindingsAfter(
  { policies, bindings = noBindings }: { policies: PolicySet; bindings?: Bindings },
  before: Directory,
  after: Directory,
): readonly Binding[] {
  const existed = new Set(before.users.map(({ name }) => name));
  const remaining = new Map(after.users.map((user) => [user.name, user]));
  // An administrator who creates a user, or gives it a namespace, has made a new decision.
  const decided = after.users.filter((one) => one.namespace || !existed.has(one.name));
  const replaced = new Set(decided.map(({ name }) => `user ${name}`));
  const kept = (before.records?.bindings ?? []).filter(({ source }) => !replaced.has(source));
  const added = before.users.flatMap(({ name: sub, namespace }) => {
    const lost = namespace && !remaining.get(sub)?.namespace ? [namespace] : [];
    if (!remaining.has(sub)) {
      // Only a certificate outlasts its user. The policies for users then no longer confine it.
      if (grantsOfPolicies(policies, { iss: CERTIFICATE_ISSUER, sub }).length === 0) return [];
      const all = { policies: [...policies.policies, ...bindings.lost] };
      lost.push(...namespacesOfPolicies(all, { iss: USER_ISSUER, sub }));
    }
    const match = JSON.stringify({ iss: LOGIN_ISSUERS, sub: sub.replace(/\*$/, "\\*") });
    return lost.map((one) => ({ source: `user ${sub}`, match, namespace: one }));
  });
  return distinct([...kept, ...added]);
}
