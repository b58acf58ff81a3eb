/**
 * Keeps an ObjectStore in sync with the API server, like client-go's Reflector: it lists, watches
 * and retries until its signal aborts. One sequential loop, so no event of an earlier watch arrives
 * after a later list. The client library's informer isn't used, because it stops at the first error
 * other than 410.
 */

import type { KubeConnection } from "../client/connection.ts";
import { at, type LiveObject, textOf } from "../client/decode-json.ts";
import { errorOfWatchEvent, isKubeError, KubeError } from "../client/kube-error.ts";
import { decodeItem, type ListScope, listObjects, selectorOf } from "../client/page-list.ts";
import { pathOf } from "../client/resources.ts";
import { type WatchEvent, watchEvents } from "../client/watch-events.ts";
import { Deadline, type KubeClock, pause } from "../clock.ts";
import type { ObjectStore } from "./object-store.ts";

/** Why the reflector listed: at startup, after a 410, or as a periodic resync. */
export type RelistReason = "start" | "gone" | "periodic";

/** Callbacks for metrics and logs. */
export interface ReflectorHooks {
  readonly onListed?: (kind: string, reason: RelistReason, objects: number) => void;
  readonly onWatch?: (kind: string, isOpen: boolean) => void;
  /** Called when a list or watch fails. The reflector retries after `retryMs`. */
  readonly onFailure?: (kind: string, error: KubeError, retryMs: number) => void;
}

export interface ReflectorOptions {
  readonly connection: KubeConnection;
  readonly clock: KubeClock;
  /** Returns a random number from 0 to 1, for jitter. */
  readonly random: () => number;
  readonly scope: ListScope;
  readonly store: ObjectStore;
  readonly hooks?: ReflectorHooks;
}

const BACKOFF_BASE_MS = 800;
const BACKOFF_MAX_MS = 30_000;
const WATCH_SECONDS_MIN = 240;
const WATCH_SECONDS_MAX = 300;
const RELIST_MS = 600_000;
/** Bookmarks arrive every minute, so a watch that is silent for this long is considered dead. */
const INACTIVITY_MS = 150_000;
/** A watch that ends sooner than this without an event counts as failed. */
const WATCH_MS_MIN = 1000;

export class Reflector {
  readonly scope: ListScope;
  readonly #options: ReflectorOptions;
  readonly #kind: string;
  /** The resourceVersion to watch from, or null if a list is needed first. */
  #version: string | null = null;
  #reason: RelistReason = "start";
  #listedAt = 0;
  #hasSynced = false;
  #lastContact: number | null = null;
  #failures = 0;

  constructor(options: ReflectorOptions) {
    this.#options = options;
    this.scope = options.scope;
    this.#kind = options.scope.resource.kind;
  }

  /** Whether the first list has completed. After that, the store is at worst stale. */
  get hasSynced(): boolean {
    return this.#hasSynced;
  }

  /** When the API server last responded, in monotonic ms. Null if it never has. */
  get lastContact(): number | null {
    return this.#lastContact;
  }

  /** Lists and watches until `signal` aborts. Any error is a bug and must crash the process. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#listAndWatch(signal);
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof KubeError)) throw error;
        await this.#recover(error, signal);
      }
    }
  }

  async #listAndWatch(signal: AbortSignal): Promise<void> {
    const version = this.#version ?? (await this.#list(signal));
    const leftMs = this.#listedAt + RELIST_MS - this.#options.clock.monotonic();
    if (leftMs >= 1000) return this.#watch(version, leftMs, signal);
    this.#version = null;
    this.#reason = "periodic";
  }

  async #list(signal: AbortSignal): Promise<string> {
    const { connection, scope, store, hooks } = this.#options;
    const onPage = (): void => this.#noteContact();
    const list = await listObjects(connection, scope, { signal, retriesMax: 0, onPage });
    store.replace(list.objects);
    this.#version = list.resourceVersion;
    this.#listedAt = this.#options.clock.monotonic();
    this.#hasSynced = true;
    hooks?.onListed?.(this.#kind, this.#reason, list.objects.length);
    return list.resourceVersion;
  }

  async #watch(version: string, leftMs: number, signal: AbortSignal): Promise<void> {
    const { connection, clock, scope, hooks } = this.#options;
    const startedAt = clock.monotonic();
    const life = new Deadline(clock, INACTIVITY_MS, signal);
    let count = 0;
    try {
      const chunks = await connection.stream({
        method: "GET",
        path: pathOf(scope.resource, scope),
        query: this.#watchQuery(version, leftMs),
        signal: life.signal,
      });
      this.#noteContact();
      hooks?.onWatch?.(this.#kind, true);
      try {
        for await (const event of watchEvents(chunks)) {
          life.extend(INACTIVITY_MS);
          this.#take(event);
          count++;
        }
      } finally {
        hooks?.onWatch?.(this.#kind, false);
      }
    } catch (error) {
      throw life.isExpired ? this.#silent() : error;
    } finally {
      life.release();
    }
    if (count === 0 && clock.monotonic() - startedAt < WATCH_MS_MIN) {
      throw new KubeError("unavailable", `the watch of ${this.#kind} was closed immediately`);
    }
    this.#failures = 0;
  }

  #watchQuery(version: string, leftMs: number): Readonly<Record<string, string>> {
    const span = WATCH_SECONDS_MAX - WATCH_SECONDS_MIN;
    const seconds = WATCH_SECONDS_MIN + Math.floor(this.#options.random() * span);
    return {
      ...selectorOf(this.#options.scope),
      watch: "true",
      allowWatchBookmarks: "true",
      resourceVersion: version,
      // Ask the server to end the watch no later than when the next periodic relist is due.
      timeoutSeconds: `${Math.max(1, Math.min(seconds, Math.floor(leftMs / 1000)))}`,
    };
  }

  #take(event: WatchEvent): void {
    const { scope, store } = this.#options;
    if (event.type === "ERROR") throw errorOfWatchEvent(this.#kind, event.object);
    this.#noteContact();
    this.#failures = 0;
    if (event.type === "BOOKMARK") {
      this.#version = textOf(at(event.object, "metadata", "resourceVersion")) ?? this.#version;
      return;
    }
    const object: LiveObject = decodeItem(scope, event.object);
    this.#version = object.metadata.resourceVersion;
    if (event.type === "DELETED") store.remove(object);
    else store.put(object);
  }

  async #recover(error: KubeError, signal: AbortSignal): Promise<void> {
    if (isKubeError(error, "gone") || this.#isUnusable(error)) {
      this.#version = null;
      this.#reason = this.#hasSynced ? "gone" : "start";
    }
    // A single 410 Gone is routine, but repeated ones count as failures.
    const isRoutine = isKubeError(error, "gone") && this.#failures === 0;
    const askedMs = Math.min(BACKOFF_MAX_MS, error.retryAfterMs ?? 0);
    const retryMs = isRoutine ? 0 : Math.max(askedMs, this.#backoff());
    this.#failures++;
    this.#options.hooks?.onFailure?.(this.#kind, error, retryMs);
    if (retryMs > 0) await pause(this.#options.clock, retryMs, signal);
  }

  /** Whether an error needs a relist: an undecodable event or a rejected resourceVersion. */
  #isUnusable(error: KubeError): boolean {
    return isKubeError(error, "malformed", "invalid");
  }

  /** Returns the retry delay: 0.8 s, doubling up to 30 s, with ±50 % jitter. */
  #backoff(): number {
    const plain = Math.min(BACKOFF_MAX_MS, BACKOFF_BASE_MS * 2 ** Math.min(this.#failures, 10));
    return Math.min(BACKOFF_MAX_MS, plain * (0.5 + this.#options.random()));
  }

  #noteContact(): void {
    this.#lastContact = this.#options.clock.monotonic();
  }

  #silent(): KubeError {
    const what = `the watch of ${this.#kind} was silent for ${INACTIVITY_MS} ms`;
    return new KubeError("timeout", what);
  }
}
