/** What main.ts asks of a load process, and what that responds. */
import { parseArgs } from "node:util";
import type { Target } from "./protocol.ts";

export type { System } from "./protocol.ts";

const MIXES = ["put", "get", "9:1", "batch", "txn1", "txn10", "timed", "grant", "renew"] as const;
/** `txn10`: transactions with ten puts. `timed`: keys report when they were put. */
export type Mix = (typeof MIXES)[number];

export const PERCENTILES: readonly number[] = [0.5, 0.99, 1];
/** Puts in one request of the mix `batch`: etcd's default limit, and KVCluster's. */
export const BATCH_PUTS = 128;

export interface LoadOrder {
  readonly target: Target;
  readonly mix: Mix;
  readonly connections: number;
  readonly seconds: number;
  readonly warmUpSeconds: number;
  /** Keys are drawn at random from so many. */
  readonly keys: number;
  readonly valueBytes: number;
  /**
   * Requests begun a second, evenly (open loop: latency from the intended start, whether a
   * connection was free or not); 0: each connection sends the next when the last is completed.
   */
  readonly rate?: number;
}

export interface LoadResult {
  readonly perSecond: number;
  /** Milliseconds. */
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
  readonly errors: number;
  readonly firstError: string;
  readonly generatorCpuSeconds: number;
  readonly seconds: number;
}

/** The token goes through the environment: arguments are readable by everyone. */
export const TOKEN_VARIABLE = "BENCH_TOKEN";

export function orderArguments(order: LoadOrder): string[] {
  return [
    ...["--system", order.target.system, "--endpoints", order.target.endpoints.join(",")],
    ...["--mix", order.mix, "--connections", String(order.connections)],
    ...["--seconds", String(order.seconds), "--warmup", String(order.warmUpSeconds)],
    ...["--keys", String(order.keys), "--value", String(order.valueBytes)],
    ...["--rate", String(order.rate ?? 0), "--ca", order.target.caFile ?? ""],
  ];
}

/** @throws RangeError on a mix that there is not */
export function toMix(text: string): Mix {
  const mix = MIXES.find((one) => one === text);
  if (mix === undefined) throw new RangeError(`a mix is one of ${MIXES.join(", ")}, not ${text}`);
  return mix;
}

export function parseOrder(argv: readonly string[]): LoadOrder & { readonly rate: number } {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      system: { type: "string", default: "kvcluster" },
      endpoints: { type: "string", default: "" },
      mix: { type: "string", default: "put" },
      connections: { type: "string", default: "1" },
      seconds: { type: "string", default: "5" },
      warmup: { type: "string", default: "2" },
      keys: { type: "string", default: "100000" },
      value: { type: "string", default: "256" },
      rate: { type: "string", default: "0" },
      ca: { type: "string", default: "" },
    },
  });
  return {
    target: {
      system: values.system === "etcd" ? "etcd" : "kvcluster",
      endpoints: values.endpoints.split(","),
      token: process.env[TOKEN_VARIABLE] ?? "",
      caFile: values.ca,
    },
    mix: toMix(values.mix),
    connections: Number(values.connections),
    seconds: Number(values.seconds),
    warmUpSeconds: Number(values.warmup),
    keys: Number(values.keys),
    valueBytes: Number(values.value),
    rate: Number(values.rate),
  };
}
