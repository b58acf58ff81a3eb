/**
 * Allocates ports for nodes, below the kernel's ephemeral range. Each process reserves whole blocks
 * by listening on a block's last port for as long as it runs, so no other test process can take a
 * port between its check and its use.
 */
import { createServer, type Server } from "node:net";

/** Kubernetes listens up to 10259, and Linux gives 32768 and up to outgoing connections. */
const PORT_MIN = 10_300;
const PORT_MAX = 32_000;
const BLOCK_PORTS = 50;
const BLOCKS = (PORT_MAX - PORT_MIN) / BLOCK_PORTS;

/** The unused ports of the block that this process reserved last. */
let left: number[] = [];

function listen(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(null));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  if (server === null) return false;
  await new Promise<void>((resolve) => server.close(() => resolve()));
  return true;
}

/** Reserves a block of free ports. Returns them in ascending order, without the guard port. */
async function takeBlock(): Promise<number[]> {
  const start = process.pid % BLOCKS;
  for (let at = 0; at < BLOCKS; at += 1) {
    const first = PORT_MIN + ((start + at) % BLOCKS) * BLOCK_PORTS;
    const guard = await listen(first + BLOCK_PORTS - 1);
    if (guard === null) continue;
    guard.unref();
    const ports = Array.from({ length: BLOCK_PORTS - 1 }, (_, i) => first + i);
    const areFree = await Promise.all(ports.map(isFree));
    if (areFree.every(Boolean)) return ports;
    guard.close();
  }
  throw new Error(`no block of ${BLOCK_PORTS} free ports from ${PORT_MIN} to ${PORT_MAX}`);
}

/**
 * Allocates `count` consecutive ports that this process hasn't used.
 * @returns the first
 */
export async function choosePorts(count: number): Promise<number> {
  if (count >= BLOCK_PORTS) throw new RangeError(`${count} ports in a row: < ${BLOCK_PORTS}`);
  if (left.length < count) left = await takeBlock();
  const [first] = left.splice(0, count);
  if (first === undefined) throw new RangeError(`${count} ports in a row: ≥ 1`);
  return first;
}

/** Allocates a port that this process hasn't used before. */
export function choosePort(): Promise<number> {
  return choosePorts(1);
}
