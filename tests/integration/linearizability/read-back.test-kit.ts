/**
 * Checks a workload against the store's revision history, which is read back after the faults end.
 * For an acknowledged write, only its keys are read at its revision. For any other revision, the
 * changes are computed by comparing two full listings.
 */
import type { KVStoreClient } from "@kvcluster/client";
import { forEachAtMost } from "../harness/polling.test-kit.ts";
import { check, type Verdict } from "./checker.test-kit.ts";
import type {
  Change,
  History,
  KeyRecord,
  NamedRecord,
  Operation,
  Request,
  RevisionChanges,
} from "./operation.test-kit.ts";
import type { Performer } from "./plain-client.test-kit.ts";
import { CALM_TIMEOUT_MS, readState, type Workload } from "./workload.test-kit.ts";

const READS_AT_ONCE = 24;
/** Stale reads are safe here, because every node has already applied the last revision. */
const OPTIONS = { timeoutMs: CALM_TIMEOUT_MS, isStale: true } as const;

export interface CheckOptions {
  /** The nodes to read from. Each provides its final state and a share of the history. */
  readonly nodes: readonly Performer[];
  /**
   * How to recognize revisions that other clients created: either the one key prefix that they
   * wrote to, or a client with which to watch the workload's keys and so find its own revisions.
   */
  readonly others: string | KVStoreClient;
  /** More operations to check, such as earlier writes that may still take effect. */
  readonly operations?: readonly Operation[];
}

export interface Checked extends Verdict {
  readonly history: History;
  readonly checkerMs: number;
}

/** Stops the workload, reads back what the store holds, and checks the history. */
export async function checkWorkload(workload: Workload, options: CheckOptions): Promise<Checked> {
  await workload.stop();
  workload.throwIfFailed();
  const { base } = workload;
  const { prefix, mix } = workload.options;
  const finals = await Promise.all(options.nodes.map((node) => readState(node, prefix)));
  const last = finals.map(({ state }) => state).reduce((a, b) => (a.revision > b.revision ? a : b));
  const more = [...(options.operations ?? []), ...finals.map(({ operation }) => operation)];
  const operations = [...workload.operations, ...more];
  const numbers = Array.from(
    { length: last.revision - base.revision },
    (_, i) => base.revision + 1 + i,
  );
  const revisions =
    mix === "inserts"
      ? accountOfInserts(numbers, last.records)
      : await readBack(workload, numbers, options);
  const history = { base, operations, revisions };
  const startedMs = performance.now();
  return { ...check(history), history, checkerMs: performance.now() - startedMs };
}

/** Derives the revision history from the final state, for workloads that write each key once. */
function accountOfInserts(
  revisions: readonly number[],
  records: readonly NamedRecord[],
): readonly RevisionChanges[] {
  const byRevision = Map.groupBy(records, ({ modRevision }) => modRevision);
  return revisions.map((revision) => {
    const changes = byRevision.get(revision)?.map(({ key, ...record }) => ({ key, record }));
    return changes === undefined ? elsewhere(revision) : { revision, changes };
  });
}

function elsewhere(revision: number): RevisionChanges {
  return { revision, changes: [], isElsewhere: true };
}

async function readBack(
  workload: Workload,
  revisions: readonly number[],
  { nodes, others }: CheckOptions,
): Promise<readonly RevisionChanges[]> {
  const writers = new Map<number, Request>();
  for (const { request, outcome } of workload.operations) {
    if (outcome.type !== "ok" || outcome.response.type !== "written") continue;
    writers.set(outcome.response.revision, request);
  }
  const { prefix } = workload.options;
  const reader = new Reader(nodes, prefix);
  const isElsewhere =
    typeof others === "string"
      ? (revision: number) => reader.changesUnder(others, revision)
      : await watchForOthers(workload, others);
  // Do a linearizable read on each node first, so that it has all the revisions to check.
  await Promise.all(nodes.map((node) => readState(node, prefix)));
  const found: RevisionChanges[] = [];
  await forEachAtMost(revisions, READS_AT_ONCE, async (revision) => {
    const writer = writers.get(revision);
    if (writer === undefined && (await isElsewhere(revision))) found.push(elsewhere(revision));
    else found.push({ revision, changes: await reader.changesOf(revision, writer) });
  });
  return found.sort((a, b) => a.revision - b.revision);
}

/** Returns a predicate that is true for revisions that changed none of the workload's keys. */
async function watchForOthers(
  { base, options: { prefix } }: Workload,
  client: KVStoreClient,
): Promise<(revision: number) => boolean> {
  // Write a final key after the checked history, so that the watch knows where to stop.
  const end = await client.set(`${prefix}end`, "", { timeoutMs: CALM_TIMEOUT_MS });
  const own = new Set<number>();
  for await (const { revision } of client.watch({ prefix, revision: base.revision + 1 })) {
    if (revision >= end.revision) break;
    own.add(revision);
  }
  return (revision) => !own.has(revision);
}

class Reader {
  readonly #clients: readonly Performer[];
  readonly #prefix: string;
  #next = 0;

  constructor(clients: readonly Performer[], prefix: string) {
    this.#clients = clients;
    this.#prefix = prefix;
  }

  async changesOf(revision: number, request: Request | undefined): Promise<readonly Change[]> {
    switch (request?.type) {
      case "put":
        return [{ key: request.key, record: await this.#get(request.key, revision) }];
      case "delete":
        return [{ key: request.key, record: await this.#get(request.key, revision) }];
      case "batch":
        return await this.#changesOfBatch(request, revision);
      case "deletePrefix":
        return await this.#difference(request.prefix, revision);
      default:
        return await this.#difference(this.#prefix, revision);
    }
  }

  async changesUnder(prefix: string, revision: number): Promise<boolean> {
    return (await this.#difference(prefix, revision)).length > 0;
  }

  async #changesOfBatch(
    { items }: Extract<Request, { readonly type: "batch" }>,
    revision: number,
  ): Promise<readonly Change[]> {
    const changes = await Promise.all(
      items.map(async ({ key }): Promise<readonly Change[]> => {
        const record = await this.#get(key, revision);
        if (record !== null) return record.modRevision === revision ? [{ key, record }] : [];
        const existed = (await this.#get(key, revision - 1)) !== null;
        return existed ? [{ key, record }] : [];
      }),
    );
    return changes.flat();
  }

  /** Returns the changes under a prefix between the previous revision and this one. */
  async #difference(prefix: string, revision: number): Promise<readonly Change[]> {
    const [before, after] = await Promise.all([
      this.list(prefix, revision - 1),
      this.list(prefix, revision),
    ]);
    const left = new Map(after.map(({ key, ...record }) => [key, record]));
    const deleted = before.filter(({ key }) => !left.has(key));
    const put = after.filter(({ modRevision }) => modRevision === revision);
    return [
      ...deleted.map(({ key }) => ({ key, record: null })),
      ...put.map(({ key, ...record }) => ({ key, record })),
    ];
  }

  async #get(key: string, at: number): Promise<KeyRecord | null> {
    if (at === 0) return null;
    const request = { type: "get", key, at } as const;
    const outcome = await this.#client().perform(request, OPTIONS);
    if (outcome.type === "ok" && outcome.response.type === "record") return outcome.response.record;
    throw new Error(`${key} at revision ${at} could not be read back: ${JSON.stringify(outcome)}`);
  }

  async list(prefix: string, at: number): Promise<readonly NamedRecord[]> {
    if (at === 0) return [];
    const request = { type: "list", prefix, at } as const;
    const outcome = await this.#client().perform(request, OPTIONS);
    if (outcome.type === "ok" && outcome.response.type === "page") return outcome.response.records;
    throw new Error(
      `${prefix} at revision ${at} could not be read back: ${JSON.stringify(outcome)}`,
    );
  }

  #client(): Performer {
    this.#next += 1;
    const client = this.#clients[this.#next % this.#clients.length];
    if (client === undefined) throw new Error("no node to query");
    return client;
  }
}
