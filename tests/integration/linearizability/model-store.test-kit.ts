/** A sequential model of the store, which generates histories for the checker's own tests. */
import type { Change, Condition, KeyRecord, Request, Response } from "./operation.test-kit.ts";

type State = ReadonlyMap<string, KeyRecord>;

export interface Applied {
  readonly response: Response;
  /** The changes that the request made. Empty if it changed nothing. */
  readonly changes: readonly Change[];
  readonly store: ModelStore;
}

/** An immutable model of the store. Each write returns a new instance. */
export class ModelStore {
  readonly revision: number;
  readonly #states: readonly State[];

  /**
   * Creates the model.
   * @param states the store's contents at each revision, starting at 0
   */
  constructor(states: readonly State[] = [new Map()]) {
    this.#states = states;
    this.revision = states.length - 1;
  }

  /** Applies a request to the model. Returns null for a read that the store would reject. */
  apply(request: Request): Applied | null {
    switch (request.type) {
      case "get":
      case "list":
        return this.#read(request);
      case "put":
        return this.#judged(request, [{ key: request.key, value: request.value }]);
      case "delete":
        return this.#judged(request, [{ key: request.key, value: null }]);
      case "deletePrefix": {
        const keys = [...this.#state(this.revision).keys()];
        const deleted = keys.filter((key) => key.startsWith(request.prefix));
        return this.#write(deleted.map((key) => ({ key, value: null })));
      }
      case "batch": {
        const { response, ...done } = this.#write(request.items);
        if (response.type !== "written") return { ...done, response };
        const puts = done.changes.filter(({ record }) => record !== null).length;
        return { ...done, response: { ...response, puts } };
      }
    }
  }

  #state(revision: number): State {
    return this.#states[revision] ?? new Map();
  }

  #read(request: Extract<Request, { readonly type: "get" | "list" }>): Applied | null {
    const revision = request.at ?? this.revision;
    if (revision > this.revision) return null;
    const state = this.#state(revision);
    if (request.type === "get") {
      const response = {
        type: "record",
        revision,
        record: state.get(request.key) ?? null,
      } as const;
      return { response, changes: [], store: this };
    }
    const keys = [...state.keys()].filter((key) => key.startsWith(request.prefix)).sort();
    const records = keys.flatMap((key) => {
      const record = state.get(key);
      return record === undefined ? [] : [{ key, ...record }];
    });
    return { response: { type: "page", revision, records }, changes: [], store: this };
  }

  #judged(
    request: { readonly key: string; readonly condition: Condition },
    items: readonly { readonly key: string; readonly value: string | null }[],
  ): Applied {
    const { key, condition } = request;
    const modRevision = this.#state(this.revision).get(key)?.modRevision ?? 0;
    const holds = {
      none: true,
      absent: modRevision === 0,
      exists: modRevision > 0,
      modRevision: condition.type === "modRevision" && modRevision === condition.revision,
    }[condition.type];
    if (!holds) {
      return { response: { type: "conditionFailed", modRevision }, changes: [], store: this };
    }
    const { response, ...done } = this.#write(items);
    const isPut = items[0]?.value !== null;
    if (response.type !== "written" || !isPut) return { ...done, response };
    const { type, revision } = response;
    return { ...done, response: { type, revision, created: modRevision === 0 } };
  }

  #write(items: readonly { readonly key: string; readonly value: string | null }[]): Applied {
    const revision = this.revision + 1;
    const state = new Map(this.#state(this.revision));
    const changes: Change[] = [];
    for (const { key, value } of items) {
      const previous = state.get(key);
      if (value === null) {
        if (state.delete(key)) changes.push({ key, record: null });
        continue;
      }
      const createRevision = previous?.createRevision ?? revision;
      const version = (previous?.version ?? 0) + 1;
      const record = { value, modRevision: revision, createRevision, version };
      state.set(key, record);
      changes.push({ key, record });
    }
    if (changes.length === 0) {
      return { response: { type: "nothing", revision: this.revision }, changes, store: this };
    }
    const deletes = changes.filter(({ record }) => record === null).length;
    const store = new ModelStore([...this.#states, state]);
    return { response: { type: "written", revision, deletes }, changes, store };
  }
}
