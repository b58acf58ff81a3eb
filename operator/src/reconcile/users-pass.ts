/**
 * Reconciles the KVUsers that name one KVCluster, after the pass over that store. Other teams write
 * them, so their time is limited, and a failure reaches only the log and the KVUser's own status.
 */
import {
  admit,
  isWatched,
  KV_USER_MANAGER,
  type KVUser,
  kvUserName,
  type ObservedUserSecret,
  planKVUsers,
  planUserStatus,
  type StoreForUsers,
  type UserTask,
} from "../model/index.ts";
import { Attempts, CONFLICT_CODE, type Failure } from "./failure.ts";
import type { ClusterKey, ReadMode, ReconcileOptions, StoreAccess } from "./ports.ts";

/** A pass starts no task after this long, because the store's next pass waits for it. */
const TASKS_MS_MAX = 5_000;

export interface UsersResult {
  readonly done: readonly string[];
  readonly failures: readonly Failure[];
}

type Store = StoreForUsers & { readonly access: StoreAccess };

export class UsersPass {
  readonly #options: ReconcileOptions;
  readonly #key: ClusterKey;
  readonly #store: Store | null;
  readonly #done: string[] = [];
  /** The attempts for each user, by its name. */
  readonly #attempts = new Map<string, Attempts>();

  /** @param store null if the KVCluster doesn't exist */
  constructor(options: ReconcileOptions, key: ClusterKey, store: Store | null) {
    this.#options = options;
    this.#key = key;
    this.#store = store;
  }

  async run(): Promise<UsersResult> {
    const whole = new Attempts();
    await whole.make("observe the KVUsers", () => this.#work());
    const failures = [whole, ...this.#attempts.values()].flatMap((one) => one.failures);
    return { done: this.#done, failures };
  }

  async #work(): Promise<void> {
    const { kube, clock } = this.#options;
    let tasks = await this.#plan("cached");
    if (tasks.some(({ changes, secret }) => changes.length > 0 || secret !== undefined)) {
      tasks = await this.#plan("fresh");
      const now = (await kube.cluster(this.#key, "fresh"))?.metadata;
      const seen = this.#store?.cluster.metadata;
      if (now?.uid !== seen?.uid || now?.generation !== seen?.generation) return;
    }
    const endsAt = clock.now() + TASKS_MS_MAX;
    for (const task of tasks) if (clock.now() <= endsAt) await this.#execute(task);
  }

  async #plan(mode: ReadMode): Promise<readonly UserTask[]> {
    const { users } = this.#options.kube;
    const kvUsers = await users.list(this.#key, mode);
    // Another operator may manage a KVCluster that this one can't see.
    if (!isWatched(kvUsers, this.#key.namespace)) return [];
    this.#attempts.clear();
    for (const name of kvUsers.unreadable.map(kvUserName)) {
      const message = "it's oversized or needs a newer operator, so its user stays as it is";
      const failure = { attempted: `read ${name}`, code: "malformed", message, cause: null };
      this.#attemptsOf(name).failures.push(failure);
    }
    const secrets = new Map<KVUser, ObservedUserSecret>();
    const admitted = this.#store === null ? [] : admit(this.#store.cluster, kvUsers);
    const reads = admitted.map(async ({ user }) => {
      const name = kvUserName(user.metadata);
      secrets.set(user, "unknown");
      await this.#attemptsOf(name).make(`read the Secret of ${name}`, async () => {
        secrets.set(user, await users.secret(user));
      });
    });
    await Promise.all(reads);
    return planKVUsers(this.#store, kvUsers, secrets);
  }

  async #execute({ name, changes, secret, finding }: UserTask): Promise<void> {
    const { kube, members, clock } = this.#options;
    const [store, attempts] = [this.#store, this.#attemptsOf(name)];
    const attempt = (what: string, act: () => Promise<unknown>): Promise<unknown> =>
      attempts.make(what, async () => {
        await act();
        this.#done.push(what);
      });
    if (store !== null && changes.length > 0) {
      const action = { type: "updateUsers", managedBy: KV_USER_MANAGER, changes } as const;
      await attempt(`update ${name}`, () => members.execute(store.cluster, action, store.access));
    }
    if (secret) await attempt(`update the Secret of ${name}`, () => kube.users.execute(secret));
    if (finding === undefined) return;
    // The status gets only the code, because a message may name another team's prefix.
    const failure = attempts.failures.find(({ code }) => code !== CONFLICT_CODE);
    const detail = failure && `${failure.attempted}: ${failure.code}`;
    const failed = detail === undefined ? {} : ({ reason: "RequestFailed", detail } as const);
    const status = planUserStatus({ ...finding, ...failed }, clock.now());
    if (status) await attempt(`update the status of ${name}`, () => kube.users.execute(status));
  }

  #attemptsOf(name: string): Attempts {
    const attempts = this.#attempts.get(name) ?? new Attempts();
    this.#attempts.set(name, attempts);
    return attempts;
  }
}
