/** Executes the planned actions, each at most once per reconcile. */
import type { Action, StoreAction } from "../model/index.ts";
import { actionKey, type Held, heldBy, isBlocked, isStoreAction } from "./action-kinds.ts";
import type { Decision } from "./decision.ts";
import { type Attempts, describeAction, type Failure } from "./failure.ts";
import type { KubePort, MembersPort, ReconcileOptions, StoreAccess } from "./ports.ts";
import type { StatusWriter } from "./status-writer.ts";

/**
 * A pass starts no action after this long. Otherwise one namespace's slow webhooks could hold a
 * worker until the operator fails its liveness probe.
 */
const PASS_MS_MAX = 120_000;

class PassTimeout extends Error {
  readonly code = "timeout";
}

export interface ActionRunnerOptions extends Pick<ReconcileOptions, "clock"> {
  readonly kube: KubePort;
  readonly members: MembersPort;
  readonly decision: Decision;
  readonly attempts: Attempts;
  readonly writer: StatusWriter;
}

export class ActionRunner {
  readonly #options: ActionRunnerOptions;
  readonly #endsAt: number;
  readonly #tried = new Set<string>();
  readonly #done: string[] = [];
  /** The failed actions that didn't stop the rest of the reconcile. */
  readonly #nonBlocking = new Set<Failure>();
  /** Which actions must be skipped because of earlier failures in this reconcile. */
  #held: Held = "nothing";
  #hasChangedMuch = false;

  constructor(options: ActionRunnerOptions) {
    this.#options = options;
    this.#endsAt = options.clock.now() + PASS_MS_MAX;
  }

  /** Short descriptions of the executed actions, in order. */
  get done(): readonly string[] {
    return this.#done;
  }

  /** Whether an irreversible action was executed, so the next reconcile should follow soon. */
  get hasChangedMuch(): boolean {
    return this.#hasChangedMuch;
  }

  isNonBlocking(failure: Failure): boolean {
    return this.#nonBlocking.has(failure);
  }

  /** Returns the actions that this reconcile hasn't tried yet and that no failure blocks. */
  remaining(actions: readonly Action[]): readonly Action[] {
    return actions.filter(
      (action) => !this.#tried.has(actionKey(action)) && !isBlocked(action, this.#held),
    );
  }

  /** Executes actions in order, and skips those that an earlier failure blocks. */
  async execute(actions: readonly Action[], access: StoreAccess | null): Promise<void> {
    for (const action of actions) {
      if (this.remaining([action]).length === 0) continue;
      this.#tried.add(actionKey(action));
      const what = describeAction(action);
      const failure = await this.#options.attempts.make(what, () => this.#execute(action, access));
      if (failure !== null) {
        this.#hold(action, failure);
        continue;
      }
      this.#done.push(what);
      // Stop after deleting the StatefulSet: until it's recreated, deleted pods wouldn't return.
      if (action.type === "orphanStatefulSet") return;
    }
  }

  #hold(action: Action, failure: Failure): void {
    const held = heldBy(this.#options.decision.cluster.metadata.name, action, failure.code);
    if (held !== "nothing") this.#held = held;
    if (held !== "everything") this.#nonBlocking.add(failure);
  }

  async #execute(action: Action, access: StoreAccess | null): Promise<void> {
    if (this.#options.clock.now() > this.#endsAt)
      throw new PassTimeout("earlier requests were too slow; the next pass continues");
    if (isStoreAction(action)) return await this.#askStore(action, known(access));
    if (action.type === "deleteClaim") await this.#proveNoMember(action.member, known(access));
    if (lasting.has(action.type)) this.#hasChangedMuch = true;
    await this.#options.kube.execute(this.#options.decision.cluster, action);
  }

  async #askStore(action: StoreAction, access: StoreAccess): Promise<void> {
    const { members, decision, writer } = this.#options;
    // Count the replacement in the status before removing the member, so a crash never misses one.
    // If the KVCluster was deleted, that write fails and ends the reconcile.
    if (action.type === "removeMember" && action.isReplacement) await writer.publish();
    this.#hasChangedMuch = true;
    const result = await members.execute(decision.cluster, action, access);
    // Remember a bootstrapped store's cluster ID, so that the next status write records it.
    if (result.type === "bootstrapped") writer.noteNewStore(result.clusterId);
  }

  /**
   * Confirms that a node isn't a member.
   * @throws if it is, or if the store can't confirm it
   */
  async #proveNoMember(member: string, access: StoreAccess): Promise<void> {
    const { members, decision } = this.#options;
    if ((await members.confirmMembers(decision.cluster, access)).has(member)) {
      throw new Error(`${member} is a member of the store: its volume claim must stay`);
    }
  }
}

/** The actions on Kubernetes objects that can't be undone. */
const lasting: ReadonlySet<Action["type"]> = new Set(["deletePod", "evictPod", "deleteClaim"]);

function known(access: StoreAccess | null): StoreAccess {
  if (access === null) throw new Error("a store action was planned before the store was asked");
  return access;
}
