/** Runs a watch while nodes fail, and compares its events with the store's revision history. */

import type {} from "@kvcluster/client";
import type { Store } from "../../../client/src/concurrency/store.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import type { Change, RevisionChanges, Violation } from "./operation.test-kit.ts";
import { toNamedRecord } from "./product-client.test-kit.ts";
import { PREFIX } from "./workload.test-kit.ts";

export class Watcher {
  readonly #reported: RevisionChanges[] = [];
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;

  /** @param revision where the watch starts */
  constructor(client: Pick<Store, "watch">, revision: number) {
    this.#running = this.#run(client, revision);
    // Avoids an unhandled rejection. The error is reported when the events are checked.
    this.#running.catch(() => undefined);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running.catch(() => undefined);
  }

  /** Waits for the last event, stops the watch, and returns its deviations from the history. */
  async compare(account: readonly RevisionChanges[]): Promise<readonly Violation[]> {
    const wanted = account.filter(({ changes }) => changes.length > 0);
    const last = wanted.at(-1)?.revision ?? 0;
    const isComplete = (): boolean => (this.#reported.at(-1)?.revision ?? 0) >= last;
    await Promise.race([this.#running, eventually("a watch has reported all changes", isComplete)]);
    await this.stop();
    const reported = this.#reported.filter(({ revision }) => revision <= last);
    const at = wanted.findIndex((changes, i) => textOf(changes) !== textOf(reported[i]));
    if (at === -1 && reported.length === wanted.length) return [];
    const [want, got] = [wanted[at], reported[at === -1 ? wanted.length : at]].map(textOf);
    return [
      { rule: "a watch reports each change once", message: `wanted ${want}, was reported ${got}` },
    ];
  }

  async #run(client: Pick<Store, "watch">, from: number): Promise<void> {
    const { signal } = this.#stopping;
    for await (const { revision, changes } of client.watch({
      prefix: PREFIX,
      revision: from,
      signal,
    })) {
      this.#reported.push({
        revision,
        changes: changes.map(({ key, entry }): Change => {
          if (entry === null) return { key: new TextDecoder().decode(key), record: null };
          const { key: name, ...record } = toNamedRecord(entry);
          return { key: name, record };
        }),
      });
    }
  }
}

/** Serializes a revision's changes, independently of the order of changes and fields. */
function textOf(one: RevisionChanges | undefined): string {
  if (one === undefined) return "nothing";
  const changes = one.changes.map(({ key, record }) =>
    record === null
      ? `${key} deleted`
      : `${key}=${record.value} ${record.modRevision} ${record.createRevision} ${record.version}`,
  );
  return `revision ${one.revision}: ${changes.sort().join(", ")}`;
}
