/**
 * Decides which objects an undo writes, and in which order. It's pure. It never plans to change an
 * object that exists and isn't being deleted, or an object of another namespace.
 */
import { fieldsOf } from "@kvcluster/protocol/kubernetes";
import { UsageError } from "../exit-codes.ts";
import { Addresses, clusterIpsOf } from "./addresses.ts";
import {
  CLAIMS,
  DEFINITIONS,
  definitionNameOf,
  ENDPOINTS,
  NAMESPACES,
  SERVICES,
  VOLUMES,
} from "./resources.ts";
import { type Location, pathOf, type StoredItem, stringOf } from "./stored-item.ts";
import { isLeftAlone, isNamedBy, namespaceOf, type Target } from "./target.ts";
import { isVolumeKept, unboundClaim, volumeNameOf } from "./volumes.ts";

/** Maximum length of a chain of owners. */
const OWNERS_DEPTH_MAX = 32;
const SLICE_CONTROLLERS = /^endpointslice(mirroring)?-controller\.k8s\.io$/;

export interface Restore {
  /** `cancel` overwrites an object that is terminating. `empty` is a claim without its volume. */
  readonly action: "restore" | "cancel" | "empty";
  readonly item: StoredItem;
  readonly value: Uint8Array;
  /** The live key's revision, or 0 if it doesn't exist. */
  readonly modRevision: number;
  /** The number of levels of owners that must be written first. */
  readonly depth: number;
}

export interface Omission {
  /** `blocked` needs the user's attention, and has a reason. */
  readonly action: "exists" | "replaced" | "recreated" | "leftAlone" | "wasDeleted" | "blocked";
  readonly item: StoredItem;
  readonly reason?: string;
}

type Verdict = Restore | Omission;

export interface UndoPlan {
  /** In the order in which they must be written. */
  readonly restores: readonly Restore[];
  readonly omissions: readonly Omission[];
}

export interface PlanParts {
  readonly target: Target;
  /** The objects before the deletion that `isNeededFromPast` selects. */
  readonly past: readonly StoredItem[];
  /** The current objects that `neededFromPresent` selects. */
  readonly live: readonly StoredItem[];
  readonly createUid: () => string;
}

/** Whether the plan needs an object's earlier version. */
export function isNeededFromPast(target: Target, location: Location): boolean {
  const { directory, namespace, name } = location;
  if (namespace !== null) return namespace === namespaceOf(target);
  if (directory === NAMESPACES) return name === namespaceOf(target);
  return [target.directory, VOLUMES, DEFINITIONS].includes(directory);
}

/** Returns a test for whether the plan needs an object's current version. */
export function neededFromPresent(
  target: Target,
  past: readonly StoredItem[],
): (location: Location) => boolean {
  const names = new Set(
    past
      .filter(({ directory }) => directory !== DEFINITIONS || directory === target.directory)
      .flatMap((item) => [...item.owners.map(({ name }) => name), ...clusterIpsOf(item)]),
  );
  return (location) =>
    isNeededFromPast(target, location) ||
    location.directory === SERVICES ||
    (location.namespace === null && names.has(location.name));
}

function isRestore(verdict: Verdict): verdict is Restore {
  return "value" in verdict;
}

function byUid(items: readonly StoredItem[], target: Target): ReadonlyMap<string, StoredItem> {
  const own = items.filter(({ namespace }) => [null, namespaceOf(target)].includes(namespace));
  return new Map(own.filter(({ uid }) => uid !== "").map((item) => [item.uid, item]));
}

/** Decides for each object on its own whether it can be brought back. */
class Judge {
  readonly #parts: PlanParts;
  readonly #past: ReadonlyMap<string, StoredItem>;
  readonly #live: ReadonlyMap<string, StoredItem>;
  readonly #pastByUid: ReadonlyMap<string, StoredItem>;
  readonly #liveByUid: ReadonlyMap<string, StoredItem>;
  readonly #addresses: Addresses;
  readonly #verdicts = new Map<StoredItem, Verdict>();
  readonly #pending = new Set<StoredItem>();

  constructor(parts: PlanParts) {
    this.#parts = parts;
    this.#past = new Map(parts.past.map((item) => [item.path, item]));
    this.#live = new Map(parts.live.map((item) => [item.path, item]));
    this.#pastByUid = byUid(parts.past, parts.target);
    this.#liveByUid = byUid(parts.live, parts.target);
    this.#addresses = new Addresses(parts.live);
  }

  verdictOn(item: StoredItem): Verdict {
    const known = this.#verdicts.get(item);
    if (known !== undefined) return known;
    if (this.#pending.has(item) || this.#pending.size >= OWNERS_DEPTH_MAX) {
      return { action: "blocked", item, reason: "its owners form a cycle or too long a chain" };
    }
    this.#pending.add(item);
    const verdict = this.#omission(item) ?? this.#restore(item);
    this.#pending.delete(item);
    this.#verdicts.set(item, verdict);
    return verdict;
  }

  /** Returns the objects without which a restored object would be deleted again, or not work. */
  requirementsOf({ item, action }: Restore): readonly StoredItem[] {
    const required = this.#hasLiveOwner(item) ? [] : this.#pastOwnersOf(item);
    const others = [
      action === "empty" ? undefined : this.#past.get(`${VOLUMES}/${volumeNameOf(item)}`),
      item.directory === SERVICES ? this.#sibling(item, ENDPOINTS) : undefined,
    ];
    return [...required, ...others.filter((one) => one !== undefined)];
  }

  #sibling({ namespace, name }: StoredItem, directory: string): StoredItem | undefined {
    return this.#past.get(pathOf({ directory, namespace, name }));
  }

  #pastOwnersOf({ owners }: StoredItem): readonly StoredItem[] {
    return owners.flatMap(({ uid }) => this.#pastByUid.get(uid) ?? []);
  }

  #hasLiveOwner({ owners }: StoredItem): boolean {
    return owners.some(({ uid }) => this.#liveByUid.get(uid)?.isTerminating === false);
  }

  #omission(item: StoredItem): Omission | null {
    if (isLeftAlone(item.directory)) return { action: "leftAlone", item };
    const live = this.#live.get(item.path);
    if (live !== undefined && live.uid !== item.uid) return { action: "replaced", item };
    if (live?.isTerminating === false) return { action: "exists", item };
    if (item.isTerminating) return { action: "wasDeleted", item };
    if (this.#isRecreated(item)) return { action: "recreated", item };
    const reason = this.#obstacle(item, live);
    return reason === null ? null : { action: "blocked", item, reason };
  }

  /** Whether a controller creates the object by itself, from the cluster's current state. */
  #isRecreated(item: StoredItem): boolean {
    switch (item.directory) {
      case "pods":
        return item.owners.some(({ isController }) => isController);
      case "endpointslices": {
        const manager = fieldsOf(item.metadata["labels"])["endpointslice.kubernetes.io/managed-by"];
        return SLICE_CONTROLLERS.test(stringOf(manager));
      }
      case ENDPOINTS:
        return Object.keys(fieldsOf(this.#sibling(item, SERVICES)?.spec["selector"])).length > 0;
      default:
        return false;
    }
  }

  #obstacle(item: StoredItem, live: StoredItem | undefined): string | null {
    if (live !== undefined && item.directory === "pods") {
      return "the kubelet is stopping it. Run the command again when it's gone";
    }
    if (live !== undefined && item.directory === DEFINITIONS) {
      return "its objects are being deleted. Run the command again when it's gone";
    }
    const name = definitionNameOf(item.directory);
    const definition = `${DEFINITIONS}/${name}`;
    if (this.#past.has(definition) && this.#live.get(definition)?.isTerminating !== false) {
      return `its definition is deleted. First run kv undo crd/${name}`;
    }
    return this.#addresses.conflictOf(item);
  }

  #restore(item: StoredItem): Verdict {
    const owners = this.#pastOwnersOf(item).map((owner) => this.verdictOn(owner));
    const depths = owners.filter(isRestore).map(({ depth }) => depth + 1);
    const [owner] = item.owners;
    if (owner !== undefined && depths.length === 0 && !this.#hasLiveOwner(item)) {
      // A Pod's own objects, such as the claim of an ephemeral volume, come with the new Pod.
      if (owners.some(({ action }) => action === "recreated")) return { action: "recreated", item };
      const reason =
        `the garbage collector would delete it again, because its owner ${owner.kind} ` +
        `${owner.name} is deleted. Undo the owner's deletion`;
      return { action: "blocked", item, reason };
    }
    const live = this.#live.get(item.path);
    const write = { item, modRevision: live?.modRevision ?? 0, depth: Math.max(0, ...depths) };
    if (live !== undefined) return { ...write, action: "cancel", value: item.value };
    if (this.#hasItsVolume(item)) return { ...write, action: "restore", value: item.value };
    return { ...write, action: "empty", value: unboundClaim(item, this.#parts.createUid()) };
  }

  #hasItsVolume(item: StoredItem): boolean {
    if (volumeNameOf(item) === "") return true;
    const path = `${VOLUMES}/${volumeNameOf(item)}`;
    const [past, live] = [this.#past.get(path), this.#live.get(path)];
    if (live !== undefined && !isVolumeKept(live, item)) return false;
    if (live?.isTerminating === false) return true;
    return (
      past !== undefined && isVolumeKept(live ?? past, item) && isRestore(this.verdictOn(past))
    );
  }
}

/** Kinds that others refer to. A controller that misses one of them may create an empty one. */
const WRITTEN_FIRST = ["serviceaccounts", "configmaps", "secrets", VOLUMES, CLAIMS, SERVICES];
/** Controllers create these in every new namespace, so they share the Namespace's transaction. */
const DEFAULTS = ["serviceaccounts/default", "configmaps/kube-root-ca.crt"];

function rankOf({ directory, name }: StoredItem): number {
  if (directory === NAMESPACES) return -2;
  if (DEFAULTS.includes(`${directory}/${name}`)) return -1;
  const rank = WRITTEN_FIRST.indexOf(directory);
  return rank === -1 ? WRITTEN_FIRST.length : rank;
}

/** Puts each object right after its last owner, before the owner's controller can recreate it. */
function inWriteOrder(restores: readonly Restore[]): readonly Restore[] {
  // The newest ReplicaSet of a Deployment is the one that its controller would create.
  const sorted = restores.toSorted(
    (a, b) => rankOf(a.item) - rankOf(b.item) || b.item.modRevision - a.item.modRevision,
  );
  const unwritten = new Set(sorted.map(({ item }) => item.uid));
  const dependents = byOwner(sorted, ({ item }) => item);
  const ordered = new Set<Restore>();
  const visit = (restore: Restore): void => {
    if (ordered.has(restore) || restore.item.owners.some(({ uid }) => unwritten.has(uid))) return;
    ordered.add(restore);
    unwritten.delete(restore.item.uid);
    for (const dependent of dependents.get(restore.item.uid) ?? []) visit(dependent);
  };
  for (const restore of sorted) visit(restore);
  // Objects that own each other have no valid order.
  return [...new Set([...ordered, ...sorted])];
}

/** Groups things by the UIDs of their objects' owners. */
function byOwner<T>(things: readonly T[], itemOf: (thing: T) => StoredItem): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const thing of things) {
    for (const { uid } of itemOf(thing).owners) {
      const group = groups.get(uid) ?? [];
      groups.set(uid, group);
      group.push(thing);
    }
  }
  return groups;
}

/**
 * Plans an undo.
 * @throws UsageError if the objects would have no namespace
 */
export function planUndo(parts: PlanParts): UndoPlan {
  const { target, past } = parts;
  const judge = new Judge(parts);
  const namespace = namespaceOf(target);
  const isWhole = target.directory === NAMESPACES;
  const chosen = new Set(
    past.filter((item) => isNamedBy(target, item) || (isWhole && item.namespace === namespace)),
  );
  const dependents = byOwner(
    past.filter((item) => item.namespace === namespace),
    (item) => item,
  );
  const restores: Restore[] = [];
  const omissions: Omission[] = [];
  // The loop also visits the objects that it adds.
  for (const item of chosen) {
    const verdict = judge.verdictOn(item);
    if (isRestore(verdict)) restores.push(verdict);
    else omissions.push(verdict);
    // The named object exists if an earlier undo was interrupted before its dependents.
    const isResumed =
      verdict.action === "exists" && target.name !== null && isNamedBy(target, item);
    const required = isRestore(verdict) ? judge.requirementsOf(verdict) : [];
    const owned = isRestore(verdict) || isResumed ? (dependents.get(item.uid) ?? []) : [];
    for (const other of [...required, ...owned]) {
      if (isWhole || other.directory !== NAMESPACES) chosen.add(other);
    }
  }
  const plan = { restores: inWriteOrder(restores), omissions };
  if (namespace !== null) assertNamespace(namespace, plan, parts.live);
  return plan;
}

function assertNamespace(name: string, plan: UndoPlan, live: readonly StoredItem[]): void {
  const isIt = ({ path }: StoredItem): boolean => path === `${NAMESPACES}/${name}`;
  if (plan.restores.length === 0 || plan.restores.some(({ item }) => isIt(item))) return;
  if (live.find(isIt)?.isTerminating === false) return;
  const reason = plan.omissions.find(({ item }) => isIt(item))?.reason;
  throw new UsageError(
    reason === undefined
      ? `namespace ${name} is deleted or terminating. Run kv undo namespace/${name}`
      : `namespace ${name} can't be restored: ${reason}`,
  );
}

/**
 * Splits the writes into transactions, to be sent one after the other. Each has at most one object
 * of a resource, because the API server's watch cache expects a revision for each change. Each has
 * at most two levels of owners, because the garbage collector remembers deleted owners, and deletes
 * an object of the middle level if it learns of the lowest level first.
 */
export function transactionsOf(restores: readonly Restore[]): readonly (readonly Restore[])[] {
  const transactions: Restore[][] = [];
  for (const restore of restores) {
    const { directory, owners } = restore.item;
    const last = transactions.at(-1);
    const excludes = ({ item, depth }: Restore): boolean =>
      item.directory === directory || (depth > 0 && owners.some(({ uid }) => uid === item.uid));
    // An owner starts a transaction, so that its first dependents fit into it.
    const isStart = restore.depth === 0 && rankOf(restore.item) >= 0;
    if (last === undefined || isStart || last.some(excludes)) transactions.push([restore]);
    else last.push(restore);
  }
  return transactions;
}
