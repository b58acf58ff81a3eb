/** `GET /v1/watch`: changes as they happen, as Server-Sent Events. */
import type { IncomingHttpHeaders, ServerResponse } from "node:http";
import {
  headers,
  type ListItem,
  type WatchedChange,
  watchedRevisionSchema,
} from "@kvcluster/protocol";
import Type from "typebox";
import {
  ApiError,
  type Change,
  type KeyOfRange,
  type KeyRange,
  keyToJson,
  type MemoryClient,
  Semaphore,
  type TaskQueue,
  type Watch,
  type WatchBuffers,
} from "../../../service/index.ts";
import { rangeParameters, readRange } from "../request/parameters.ts";
import { errorOf, problemResponse } from "../response/problem.ts";
import { writePiece } from "../response/write-piece.ts";
import {
  binary,
  type Call,
  content,
  type QueryOf,
  type Response,
  type Route,
  route,
} from "../route.ts";
import { toItem } from "./ranges.ts";

/**
 * A quiet watch says how far it is so often. It keeps proxies from closing the connection, and the
 * token is checked again each time.
 */
const PROGRESS_MS = 5_000;
/**
 * Texts of changes that several watchers may want are kept up to this length. Longer ones are
 * written at once, and need room until then.
 */
const SMALL_CHARS_MAX = 8_192;
/** All texts that are kept, with their changes: the latest ones. */
const KEPT_BYTES_MAX = 4 * 2 ** 20;
/** What a change takes beside its text. */
const CHANGE_BYTES = 512;
/** Texts that are made at a time: each may need a large value, encrypted and not. */
const MAKING_MAX = 16;

function eventStart(name: "changes" | "progress", revision: number): string {
  return `id: ${revision}\nevent: ${name}\ndata: {"revision":${revision},"changes":[`;
}

const EVENT_END = "]}\n\n";

const watchParameters = {
  key: binary("A single key"),
  ...rangeParameters,
  revision: Type.Integer({
    minimum: 1,
    description: "Revision at which the watch starts. Defaults to the next one",
  }),
  only: Type.Enum(["put", "delete"], { type: "string", description: "Only this type of change" }),
  previous: Type.Boolean({ description: "Includes each key's previous value" }),
};
type WatchQuery = QueryOf<typeof watchParameters>;

function readWatched(query: WatchQuery): KeyRange {
  const { key, prefix, start, end } = query;
  if (key === undefined) return readRange(query);
  if ((prefix ?? start ?? end) !== undefined) {
    throw new ApiError("INVALID_PARAMETER", "key cannot be combined with prefix, start or end");
  }
  return { start: key, end: null };
}

/** Clients that connect again send the id of the last event that they got. */
function readFrom(query: WatchQuery, given: IncomingHttpHeaders): number | null {
  const from = query.revision ?? null;
  const last = given["last-event-id"];
  if (last === undefined || last === "") return from;
  const next = /^\d+$/.test(String(last)) ? Number(last) + 1 : Number.NaN;
  if (Number.isSafeInteger(next)) return next;
  throw new ApiError("INVALID_HEADER", "Last-Event-ID must be a revision");
}

function progressOf(revision: number): string {
  return eventStart("progress", revision) + EVENT_END;
}

function isItem(key: KeyOfRange | null): key is KeyOfRange {
  return key !== null;
}

async function describe(change: Change, withPrevious: boolean, turns: TaskQueue): Promise<string> {
  const current = await change.current();
  const previous = withPrevious ? await change.previous() : null;
  return await turns.run(() => {
    const item: Partial<ListItem> = isItem(current)
      ? toItem(current, false)
      : keyToJson(change.key);
    const document: WatchedChange = {
      type: change.type,
      ...item,
      ...(change.created ? { created: true } : {}),
      ...(isItem(previous) ? { previous: toItem(previous, false) } : {}),
    };
    return JSON.stringify(document);
  });
}

/**
 * Changes are shared by all who watch them, so their texts are too: whoever comes while one is
 * being made waits for the same.
 */
class Texts {
  static readonly #making = new Semaphore(MAKING_MAX);
  readonly #withPrevious: boolean;
  readonly #texts = new WeakMap<Change, Promise<string>>();
  /** Changes whose texts are kept, the oldest first, and what they take. */
  readonly #kept = new Map<Change, number>();
  #keptBytes = 0;

  constructor(withPrevious: boolean) {
    this.#withPrevious = withPrevious;
  }

  of(change: Change, turns: TaskQueue): Promise<string> {
    const known = this.#texts.get(change);
    if (known !== undefined) return known;
    const making = this.#make(change, turns);
    this.#texts.set(change, making);
    return making;
  }

  async #make(change: Change, turns: TaskQueue): Promise<string> {
    let isKept = false;
    try {
      const text = await Texts.#making.run(null, Number.POSITIVE_INFINITY, () =>
        describe(change, this.#withPrevious, turns),
      );
      isKept = text.length <= SMALL_CHARS_MAX;
      if (isKept) this.#keep(change, text.length + CHANGE_BYTES);
      return text;
    } finally {
      if (!isKept) this.#texts.delete(change);
    }
  }

  /** A range delete can have thousands of changes, which stay in memory until the next one. */
  #keep(change: Change, bytes: number): void {
    this.#kept.set(change, bytes);
    this.#keptBytes += bytes;
    for (const [oldest, taken] of this.#kept) {
      if (this.#keptBytes <= KEPT_BYTES_MAX) return;
      this.#kept.delete(oldest);
      this.#texts.delete(oldest);
      this.#keptBytes -= taken;
    }
  }
}

const plainTexts = new Texts(false);
const textsWithPrevious = new Texts(true);

interface Output {
  readonly texts: Texts;
  readonly response: ServerResponse;
  readonly turns: TaskQueue;
  readonly buffers: WatchBuffers;
  readonly owner: MemoryClient;
}

/** The text of a change, if there's room for it. Else its length. */
async function tryText(
  change: Change,
  { texts, response, turns, buffers, owner }: Output,
): Promise<string | number> {
  const text = await texts.of(change, turns);
  const fits = text.length <= SMALL_CHARS_MAX || buffers.tryReserve(response, owner, text.length);
  return fits ? text : text.length;
}

/** Hundreds of clients may wait for room, so none of them has its text meanwhile. */
async function textOf(change: Change, output: Output): Promise<string> {
  const text = await tryText(change, output);
  if (typeof text === "string") return text;
  await output.buffers.reserve(output.response, output.owner, text);
  return await output.texts.of(change, output.turns);
}

/**
 * One event for each revision, so that no client sees half of one. Small ones are written together.
 * Large ones are written in pieces: the values before a range delete can be many times larger than
 * the memory of this node.
 */
async function sendChanges(changes: readonly Change[], output: Output): Promise<void> {
  const { response, turns, buffers } = output;
  let piece = "";
  /** Characters of `piece` up to the end of its last whole event. */
  let wholeChars = 0;
  let isBegun = false;
  for (const [at, change] of changes.entries()) {
    const { revision } = change;
    const isLast = changes[at + 1]?.revision !== revision;
    piece += changes[at - 1]?.revision === revision ? "," : eventStart("changes", revision);
    try {
      piece += await textOf(change, output);
    } catch (error) {
      if (wholeChars > 0) await writePiece(response, piece.slice(0, wholeChars), turns);
      // Nothing can follow half an event. The client connects again and learns why.
      else if (isBegun) response.destroy();
      throw error;
    }
    if (isLast) {
      piece += EVENT_END;
      wholeChars = piece.length;
    }
    if (piece.length <= SMALL_CHARS_MAX && at < changes.length - 1) continue;
    await writePiece(response, piece, turns);
    buffers.release(response);
    if (response.destroyed) return;
    piece = "";
    wholeChars = 0;
    isBegun = !isLast;
  }
}

async function send(
  watch: Watch,
  { service, identify, caller }: Call,
  output: Output,
): Promise<void> {
  const { response, turns } = output;
  let { identity } = caller;
  const { peer } = caller;
  let checkedAt = performance.now();
  // So that a client whose connection breaks before the first change knows where it was.
  await writePiece(response, progressOf(watch.from - 1), turns);
  while (!response.destroyed) {
    if (performance.now() - checkedAt >= PROGRESS_MS) {
      identity = identify();
      service.gate.authorizeVerb({ identity, peer }, "read");
      checkedAt = performance.now();
    }
    const { changes, revision } = await watch.next({ identity, peer, deadlineMs: PROGRESS_MS });
    await sendChanges(changes, output);
    const isQuiet = changes.length === 0 && !response.destroyed;
    if (isQuiet) await writePiece(response, progressOf(revision), turns);
  }
}

async function respondToWatch(call: Call<WatchQuery>): Promise<Response> {
  const { caller, service, query } = call;
  const request = {
    range: readWatched(query),
    from: readFrom(query, call.headers),
    only: query.only ?? null,
  };
  const texts = query.previous === true ? textsWithPrevious : plainTexts;
  const watch = await service.watches.open(caller, request);
  return {
    type: "stream",
    headers: [
      "content-type",
      "text/event-stream",
      "cache-control",
      "no-store",
      headers.clusterId,
      service.facts.clusterId() ?? "",
    ],
    write: async (response) => {
      // Else a watch whose client has left would take the place of another until it is next told.
      response.once("close", () => watch.close());
      try {
        const { scheduler, watchBuffers: buffers } = service;
        await send(watch, call, {
          texts,
          response,
          turns: scheduler.sends,
          buffers,
          owner: caller.identity,
        });
      } catch (error) {
        if (response.destroyed) return;
        // The status is sent already, so the reason comes as an event.
        const { body } = problemResponse(errorOf(error, null), "", service.facts.clusterId());
        response.end(`event: error\ndata: ${body}\n\n`);
      } finally {
        service.watchBuffers.release(response);
        watch.close();
      }
    },
  };
}

export const watchRoutes: readonly Route[] = [
  route({
    method: "GET",
    url: "/v1/watch",
    access: "read",
    mutates: false,
    schema: {
      summary: "Watch for changes, as Server-Sent Events",
      querystring: watchParameters,
      headers: { "Last-Event-ID": Type.String({ description: "Resumes after this revision" }) },
      response: {
        200: content("text/event-stream", "The data of each event", watchedRevisionSchema),
      },
    },
    handler: respondToWatch,
  }),
];
