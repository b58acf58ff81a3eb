/**
 * A worker that forwards Ethernet frames between hosts. Each host has one outgoing link with a
 * bandwidth, a delay, and a queue that drops frames when it's full.
 */
import { createSocket } from "node:dgram";
import { workerData } from "node:worker_threads";
import { Line } from "../linearizability/fault-network.test-kit.ts";
import { type Lines, VXLAN_PORT } from "./slow-network.test-kit.ts";

interface Travelling {
  readonly frame: Buffer;
  readonly to: readonly string[];
  readonly dueMs: number;
}

/** The queue limit: twice the data in flight on a busy link, which allows full speed. */
const QUEUE_MS_MAX = 100;

const { hosts, megabitsPerSecond, oneWayMs }: Lines = workerData;
const lines = new Map(hosts.map((host) => [host, new Line(megabitsPerSecond)]));
const travelling = new Map<string, Travelling[]>(hosts.map((host) => [host, []]));
const socket = createSocket({ type: "udp4", recvBufferSize: 1_048_576 });

/** Delivers the frames that are due, in order for each link. */
function deliver(queue: Travelling[]): void {
  const nowMs = performance.now();
  while (queue[0] !== undefined && queue[0].dueMs <= nowMs) {
    const { frame, to } = queue[0];
    queue.shift();
    // Broadcasts like an Ethernet hub. Hosts drop the frames that aren't addressed to them.
    for (const host of to) socket.send(frame, VXLAN_PORT, host);
  }
  if (queue[0] !== undefined) setTimeout(deliver, queue[0].dueMs - nowMs, queue);
}

socket.on("message", (frame, { address }) => {
  const [line, queue] = [lines.get(address), travelling.get(address)];
  if (line === undefined || queue === undefined) throw new Error(`no line of ${address}`);
  if (line.queueMs > QUEUE_MS_MAX) return;
  const dueMs = line.take(frame.length) + oneWayMs;
  queue.push({ frame, to: hosts.filter((host) => host !== address), dueMs });
  if (queue.length === 1) setTimeout(deliver, dueMs - performance.now(), queue);
});
socket.bind(VXLAN_PORT);
