/** A client of a watch stream, which may read slowly, and the check of the events that it gets. */
import { toBound } from "../../../node/src/kv/index.ts";
import type {
  AdmittedCall,
  AppliedEvent,
  Watch,
  WatchEncoder,
} from "../../../node/src/service/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Call, Calls, Client } from "./calls.test-kit.ts";
import { seenBy } from "./commits.test-kit.ts";
import { checkReceived, describeRecords, drawPrefix, toKeyRecord } from "./reads.test-kit.ts";
import { PROPERTIES } from "./scenario.test-kit.ts";
import { GUEST, rangeOf } from "./users.test-kit.ts";

type WatchEvent = Pick<AppliedEvent, "key" | "revision" | "current">;

const EVENT_BYTES = 400;

export class Watcher {
  readonly call: Call;
  readonly #calls: Calls;
  readonly #prefix: string;
  /** The mean time that the client takes to read a message. */
  readonly #readMs: number;
  readonly #events: string[] = [];
  /** The first revision, once the watch is confirmed. */
  #from = Infinity;
  /** The revision up to which the client was told that it has all events. */
  #complete = 0;

  constructor(calls: Calls, client: Client) {
    const { random, atEnd } = calls.world;
    this.#calls = calls;
    this.#prefix = drawPrefix(random, client.user);
    this.#readMs = random.pick([0, 0, 5, 150]);
    const from = random.chance(0.5) ? null : Math.max(1, calls.floor - random.integer(-1, 20));
    const leavesAfterMs = random.pick([random.exponential(10), random.exponential(1500), Infinity]);
    const options = {
      name: "watch",
      access: "read",
      isOpenEnded: true,
      isStale: true,
      leavesAfterMs,
      errors: ["REVISION_COMPACTED"],
    } as const;
    const request = { range: rangeOf(this.#prefix), from, only: null };
    this.call = calls.start(client, options, async ({ watches }, context) =>
      this.#stream(await watches.open(context, request)),
    ).call;
    atEnd(() => this.#check());
  }

  /** Whether the watch is open, and lacks an event up to a revision. */
  isBehind(revision: number): boolean {
    return this.call.code === "PENDING" && this.#events.length < this.#expected(revision).length;
  }

  async #stream(watch: Watch): Promise<void> {
    const { call } = this;
    const admitted = call.admitted as AdmittedCall;
    const connection = {
      destroyed: false,
      destroy: () => {
        connection.destroyed = true;
        call.leave();
      },
    };
    const stream = call.node.service.watches.stream({
      connection,
      owner: admitted.owner,
      authenticate: call.context,
      nextResponse: (bytes) => admitted.nextResponse(bytes),
    });
    void call.closed.promise.then(() => {
      connection.destroyed = true;
      stream.close();
    });
    try {
      await stream.add(watch, this.#encoderOf(watch));
      await stream.ended;
    } finally {
      stream.close();
    }
  }

  #encoderOf(watch: Watch): WatchEncoder<WatchEvent> {
    return {
      batchBytes: 4 * EVENT_BYTES,
      unreservedBytesMax: EVENT_BYTES,
      withPrevious: false,
      addEvent: async (events, change) => {
        events.push({
          key: change.key,
          revision: change.revision,
          current: await change.current(),
        });
        return EVENT_BYTES;
      },
      encodeApplied: (events) => ({
        bytes: events.length * EVENT_BYTES,
        send: () => this.#receive(events, events.at(-1)?.revision ?? 0),
      }),
      sendCreated: () => {
        this.#from = watch.start ?? watch.from;
        const { commits, atEnd } = this.#calls.world;
        const isNext = this.call.floor < watch.from && watch.from <= commits.revision + 1;
        atEnd(() =>
          assertProperty(
            watch.start !== null || isNext,
            PROPERTIES.watch,
            () => `${this.call} starts at ${this.#from}`,
          ),
        );
        return this.#receive([], this.#from - 1);
      },
      sendEvents: ({ events, revision, isPartial }) =>
        this.#receive(events, revision - Number(isPartial)),
      sendProgress: (revision) => this.#receive([], revision),
      sendFailure: (error) => {
        throw error;
      },
    };
  }

  #receive(events: readonly WatchEvent[], complete: number): Promise<void> | undefined {
    const { random, coverage, failed } = this.#calls.world;
    const { node, closed, admitted } = this.call;
    try {
      for (const event of events) this.#note(event);
    } catch (error) {
      // The service would take the violation for a failure of the connection.
      failed(error);
    }
    this.#complete = Math.max(this.#complete, complete);
    admitted?.count(events.length * EVENT_BYTES);
    coverage.count(
      this.#readMs === 0 ? "events read at once" : "events read slowly",
      events.length,
    );
    if (this.#readMs === 0) return undefined;
    const read = new Promise<void>((resolve) =>
      node.runtime.after(random.exponential(this.#readMs), resolve),
    );
    return Promise.race([read, closed.promise]);
  }

  #note({ key, revision, current }: WatchEvent): void {
    const { call } = this;
    const record = current && toKeyRecord(current);
    const text = record ? describeRecords([record]) : `${toBound(key)}@${revision}`;
    const what = (): string => `${call} got ${text} after ${this.#complete}`;
    call.record("gets", revision);
    checkReceived(call, toBound(key), record?.[1]);
    assertProperty(revision > this.#complete, PROPERTIES.watch, what);
    assertProperty(
      call.user !== GUEST || revision <= this.#calls.removal.revision,
      PROPERTIES.removed,
      what,
    );
    this.#events.push(text);
    this.#calls.saw(revision);
  }

  #expected(until: number): readonly string[] {
    const { user } = this.call;
    return this.#calls.world.commits
      .changesOf(user.namespace + this.#prefix)
      .filter(({ revision }) => this.#from <= revision && revision <= until)
      .map(({ key, revision, record }) => {
        const shown = key.slice(user.namespace.length);
        return record
          ? describeRecords([[shown, seenBy(user, key, record)]])
          : `${shown}@${revision}`;
      });
  }

  #check(): void {
    const count = Math.max(this.#events.length, this.#expected(this.#complete).length);
    const expected = this.#expected(this.#complete + 1);
    for (let at = 0; at < count; at += 1) {
      assertProperty(
        this.#events[at] === expected[at],
        PROPERTIES.watch,
        () => `${this.call} got ${this.#events[at]}, not ${expected[at]}`,
      );
    }
  }
}
