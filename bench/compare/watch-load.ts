/**
 * Watchers of one system, a process of its own: each has a connection. Says `ready` once all of
 * them watch, and what they have seen when it's asked to end. Run by parts/coordination.ts.
 */
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { watchRequest } from "./etcd-messages.ts";
import { Latencies } from "./latency.ts";
import { PERCENTILES, TOKEN_VARIABLE } from "./load-order.ts";
import { splitEndpoint } from "./protocol.ts";
import { groupPrefix, TimedKeyReader } from "./timed-keys.ts";

export interface WatchOrder {
  readonly system: string;
  readonly endpoints: readonly string[];
  readonly watchers: number;
  /** Each watcher has one of so many groups of keys. */
  readonly groups: number;
}

export interface WatchResult {
  readonly events: number;
  /** From the moment when the put was made up, ms. */
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** Resolves with the first response: it watches from then on. */
type Open = (endpoint: string, prefix: string, take: (chunk: Uint8Array) => void) => Promise<void>;

const watchEtcd: Open = (endpoint, prefix, take) =>
  new Promise((resolve, reject) => {
    const session = connectHttp2(`http://${endpoint}`);
    session.once("error", reject);
    const stream = session.request({
      ":method": "POST",
      ":path": "/etcdserverpb.Watch/Watch",
      "content-type": "application/grpc",
      te: "trailers",
    });
    stream.on("data", (chunk: Buffer) => {
      resolve();
      take(chunk);
    });
    stream.once("error", reject);
    stream.write(watchRequest(prefix));
  });

const watchKvCluster: Open = (endpoint, prefix, take) =>
  new Promise((resolve, reject) => {
    const socket = connect({ ...splitEndpoint(endpoint), noDelay: true });
    socket.once("error", reject);
    socket.on("data", (chunk: Buffer) => {
      resolve();
      take(chunk);
    });
    const token = process.env[TOKEN_VARIABLE] ?? "";
    const head = `GET /v1/watch?prefix=${prefix} HTTP/1.1\r\nHost: ${endpoint}\r\n`;
    socket.write(`${head}Authorization: Bearer ${token}\r\n\r\n`);
  });

const { system, endpoints, watchers, groups }: WatchOrder = JSON.parse(process.argv[2] ?? "");
const latencies = new Latencies();
const open = system === "etcd" ? watchEtcd : watchKvCluster;
await Promise.all(
  Array.from({ length: watchers }, (_, at) => {
    const reader = new TimedKeyReader((ageMs) => latencies.add(ageMs));
    const endpoint = endpoints[at % endpoints.length] ?? "";
    return open(endpoint, groupPrefix(at % groups), (chunk) => reader.read(chunk));
  }),
);
process.stdout.write("ready\n");
process.once("SIGTERM", () => {
  const [p50 = 0, p99 = 0, max = 0] = latencies.percentiles(PERCENTILES);
  const result: WatchResult = { events: latencies.count, p50, p99, max };
  process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
});
