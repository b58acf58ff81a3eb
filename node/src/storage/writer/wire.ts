/**
 * Encodes the messages between the main thread and the storage writer thread. A structured clone
 * spends most of its time on property names, so the four messages of every write are arrays.
 */
import type { LogIndex } from "../../raft/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import type { WriterRequest, WriterResponse } from "./messages.ts";

type Append = Extract<WriterRequest, { readonly type: "append" }>;
type Applied = Extract<WriterResponse, { readonly type: "applied" }>;
type Values<T, Keys extends readonly (keyof T)[]> = { [At in keyof Keys]: T[Keys[At]] };

/** A request as it's sent to the writer thread. A bare log index means an apply request. */
export type WireRequest =
  | WriterRequest
  | LogIndex
  | [hardState: Append["hardState"], firstIndex: number, count: number, bytes: Uint8Array];

export function encodeRequest(request: WriterRequest): WireRequest {
  if (request.type === "apply") return request.index;
  if (request.type !== "append") return request;
  const { firstIndex, count, bytes } = request.block;
  return [request.hardState, firstIndex, count, bytes];
}

export function decodeRequest(wire: WireRequest): WriterRequest {
  if (typeof wire === "number") return { type: "apply", index: wire };
  if (!Array.isArray(wire)) return wire;
  const [hardState, firstIndex, count, bytes] = wire;
  return { type: "append", hardState, block: { firstIndex, count, bytes } };
}

/** The fields of the state machine's summary that every ordinary write changes. */
const VOLATILE = ["appliedIndex", "revision", "keys", "hash"] as const;

export type WireResponse =
  | WriterResponse
  | [requests: number, entries: number, ms: number, bytes: number]
  | [
      ...Values<Applied, ["requests", "entries", "ms", "proposalResults", "usage"]>,
      ...Values<StateSummary, typeof VOLATILE>,
    ];

function differsOnlyInVolatile(one: StateSummary, other: StateSummary): boolean {
  const volatile: readonly string[] = VOLATILE;
  let name: keyof StateSummary;
  for (name in one) if (one[name] !== other[name] && !volatile.includes(name)) return false;
  return true;
}

/** Encodes or decodes responses. Each thread has one, which must see all responses in order. */
export class ResponseCodec {
  /** The last state machine summary that was sent in full between the threads. */
  #summary: StateSummary | null = null;

  encode(response: WriterResponse): WireResponse {
    if (response.type === "appended") {
      return [response.requests, response.entries, response.ms, response.bytes];
    }
    if (response.type !== "applied") return response;
    const { requests, entries, ms, proposalResults, usage, summary, leases, divergence } = response;
    const isKnown = this.#summary !== null && differsOnlyInVolatile(summary, this.#summary);
    if (isKnown && leases.length === 0 && divergence === null) {
      const { appliedIndex, revision, keys, hash } = summary;
      return [requests, entries, ms, proposalResults, usage, appliedIndex, revision, keys, hash];
    }
    this.#summary = summary;
    return response;
  }

  decode(wire: WireResponse): WriterResponse {
    if (!Array.isArray(wire)) {
      if (wire.type === "applied") this.#summary = wire.summary;
      return wire;
    }
    if (wire.length === 4) {
      const [requests, entries, ms, bytes] = wire;
      return { type: "appended", requests, entries, bytes, ms };
    }
    if (this.#summary === null) throw new Error("the first summary must cross whole");
    const [requests, entries, ms, proposalResults, usage, appliedIndex, revision, keys, hash] =
      wire;
    const summary = { ...this.#summary, appliedIndex, revision, keys, hash };
    return {
      type: "applied",
      requests,
      entries,
      summary,
      proposalResults,
      leases: [],
      divergence: null,
      usage,
      ms,
    };
  }
}
