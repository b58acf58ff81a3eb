/**
 * Records Events on KVClusters (events.k8s.io/v1) for `kubectl describe`. Repeats of a reason and
 * note on one object form one Event series, which is rewritten at most every few minutes. An
 * Event's name is derived from its content, so that this also works across restarts.
 */
import { createHash } from "node:crypto";
import { API_GROUP, API_VERSION, type EventIntent } from "../model/index.ts";
import type { KubeConnection } from "./client/connection.ts";
import { isKubeError } from "./client/kube-error.ts";
import { createObject, patchObject } from "./client/objects.ts";
import { resources } from "./client/resources.ts";
import type { KubeClock } from "./clock.ts";
import { microTime } from "./clock.ts";

/** Identifies the KVCluster of an Event, which may be invalid. */
interface Regarded {
  readonly metadata: { readonly namespace: string; readonly name: string; readonly uid: string };
}

export interface EventRecorderOptions {
  readonly connection: KubeConnection;
  readonly clock: KubeClock;
  /** The reporting process, named by its identity in the leader election Lease. */
  readonly instance: string;
  /** Called with an Event that the per-object rate limit dropped, so that it can be logged. */
  readonly onDropped?: (cluster: Regarded, event: EventIntent) => void;
}

/** Limits of the API (events.k8s.io/v1): note 1024 bytes, instance 128. */
const NOTE_BYTES_MAX = 1024;
const INSTANCE_CHARACTERS_MAX = 128;
/** The API server keeps Events for an hour; after that, a repeat is a new Event. */
const REPEAT_AFTER_MS = 3_600_000;
const SERIES_WRITE_MS = 300_000;
const REMEMBERED_MAX = 2000;
/**
 * The burst limit of Events per object and type. One more is allowed every ten seconds. For
 * comparison, scaling from 3 to 5 nodes and back records 27. Warnings have their own limit, so that
 * Normal Events can't crowd them out.
 */
const BURST_MAX = 100;
const REFILL_MS = 10_000;

interface Recorded {
  count: number;
  readonly firstAt: number;
  writtenAt: number;
}

/** Writes Events, merges repeats into a series, and limits the rate for each object. */
export class EventRecorder {
  readonly #options: EventRecorderOptions;
  /** The recorded Events by name, least recently recorded first. */
  readonly #reported = new Map<string, Recorded>();
  /** When each rate limit is fully refilled, in monotonic ms, by object uid and Event type. */
  readonly #fullAt = new Map<string, number>();

  constructor(options: EventRecorderOptions) {
    this.#options = options;
  }

  /**
   * Records an Event on a cluster.
   * @throws KubeError
   */
  async record(cluster: Regarded, event: EventIntent): Promise<void> {
    const now = this.#options.clock.monotonic();
    const name = eventName(cluster, event);
    const reported = this.#reported.get(name);
    if (reported === undefined || now - reported.firstAt >= REPEAT_AFTER_MS) {
      if (!this.#isAllowed(`${cluster.metadata.uid} ${event.type}`, now)) {
        this.#options.onDropped?.(cluster, event);
        return;
      }
      await this.#create(cluster, event, name);
      return this.#remember(name, { count: 1, firstAt: now, writtenAt: now });
    }
    reported.count++;
    if (now - reported.writtenAt < SERIES_WRITE_MS) return;
    reported.writtenAt = now;
    await this.#count(cluster, name, reported.count);
  }

  #isAllowed(whose: string, now: number): boolean {
    for (const [known, fullAt] of this.#fullAt) if (fullAt <= now) this.#fullAt.delete(known);
    const fullAt = (this.#fullAt.get(whose) ?? now) + REFILL_MS;
    if (fullAt > now + BURST_MAX * REFILL_MS) return false;
    this.#fullAt.set(whose, fullAt);
    return true;
  }

  async #create(cluster: Regarded, event: EventIntent, name: string): Promise<void> {
    const { connection, clock, instance } = this.#options;
    const { namespace } = cluster.metadata;
    try {
      await createObject(connection, {
        apiVersion: resources.event.apiVersion,
        kind: resources.event.kind,
        metadata: { namespace, name },
        eventTime: microTime(clock.now()),
        reportingController: `${API_GROUP}/operator`,
        reportingInstance: instance.slice(0, INSTANCE_CHARACTERS_MAX),
        action: "Reconcile",
        reason: event.reason,
        type: event.type,
        note: shorten(event.note),
        regarding: referenceTo(cluster),
      });
    } catch (error) {
      if (!isKubeError(error, "alreadyExists")) throw error;
      // The Event already exists, because an earlier operator process recorded it.
      await this.#count(cluster, name, 2);
    }
  }

  async #count(cluster: Regarded, name: string, count: number): Promise<void> {
    const { connection, clock } = this.#options;
    const key = { namespace: cluster.metadata.namespace, name };
    const series = { count: Math.max(2, count), lastObservedTime: microTime(clock.now()) };
    try {
      await patchObject(connection, { resource: resources.event, key }, { series });
    } catch (error) {
      // The Event has expired on the API server, so the next repeat creates a new one.
      if (!isKubeError(error, "notFound")) throw error;
      this.#reported.delete(name);
    }
  }

  #remember(name: string, reported: Recorded): void {
    this.#reported.delete(name);
    this.#reported.set(name, reported);
    const [oldest] = this.#reported.keys();
    if (this.#reported.size > REMEMBERED_MAX && oldest !== undefined) this.#reported.delete(oldest);
  }
}

function eventName(cluster: Regarded, event: EventIntent): string {
  const reported = JSON.stringify([cluster.metadata.uid, event.type, event.reason, event.note]);
  const digest = createHash("sha256").update(reported).digest("hex").slice(0, 16);
  return `${cluster.metadata.name}.${digest}`;
}

function referenceTo({ metadata }: Regarded): Readonly<Record<string, string>> {
  return {
    apiVersion: `${API_GROUP}/${API_VERSION}`,
    kind: "KVCluster",
    namespace: metadata.namespace,
    name: metadata.name,
    uid: metadata.uid,
  };
}

/** Truncates a note to the API's byte limit, at a character boundary. */
function shorten(note: string): string {
  let text = note;
  while (Buffer.byteLength(text) > NOTE_BYTES_MAX) {
    const excess = Buffer.byteLength(text) - NOTE_BYTES_MAX;
    text = `${[...text].slice(0, -Math.ceil(excess / 4) - 1).join("")}…`;
  }
  return text;
}
