/** Runs in every Pod of a Deployment. The leader increments a counter, and the others wait. */
import { hostname } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { KVStoreClient } from "@kvcluster/client";

await using store = new KVStoreClient({
  endpoints: process.env["KV_ENDPOINTS"] ?? "http://127.0.0.1:6500",
  auth: { tokenFile: process.env["KV_TOKEN_FILE"] ?? ".data/token" },
});

/**
 * The leader's work.
 * @returns false if there is a newer leader
 */
async function count(token: number): Promise<boolean> {
  const entry = await store.get("counting/progress");
  const last = entry === null ? { token, count: 0 } : JSON.parse(entry.text());
  // Stop if a newer leader has written: each leader has a larger fencing token than the last.
  if (last.token > token) return false;
  const value = JSON.stringify({ token, count: last.count + 1 });
  const expected = entry?.modRevision ?? null;
  const { type } = await store.compareAndSet("counting/progress", expected, { value });
  if (type === "set") console.log(value);
  return type === "set";
}

// Kubernetes sends SIGTERM before it ends a Pod.
const stopping = new AbortController();
process.once("SIGTERM", () => stopping.abort());

async function waitAndLead(): Promise<void> {
  const options = { ttlMs: 10_000, value: hostname(), signal: stopping.signal };
  // Leadership is released when this function ends, so the next Pod needn't wait for `ttlMs`.
  await using leadership = await store.elect("counting/leader", options);
  const { token } = leadership;
  const signal = AbortSignal.any([leadership.signal, stopping.signal]);
  console.log(`leading with token ${token}`);
  while (!signal.aborted && (await count(token))) await pause(1_000, null, { signal });
}

while (!stopping.signal.aborted) {
  try {
    await waitAndLead();
  } catch (error) {
    if (stopping.signal.aborted) break;
    console.error(`no longer the leader: ${error}`);
    await pause(1_000);
  }
}
