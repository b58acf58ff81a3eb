/** A worker that takes jobs from a queue. Start as many as you like, on any machine. */
import { setTimeout as pause } from "node:timers/promises";
import { KVClientError, KVStoreClient } from "@kvcluster/client";

await using store = new KVStoreClient({
  endpoints: process.env["KV_ENDPOINTS"] ?? "http://127.0.0.1:6500",
  auth: { tokenFile: process.env["KV_TOKEN_FILE"] ?? ".data/token" },
});
/** If this worker dies, its claims are deleted after ten seconds, and others take its jobs. */
await using lease = await store.lease({ ttlMs: 10_000 });

/** Replace this with the real work. It ends early when the signal fires. */
async function run(job: string, signal: AbortSignal): Promise<string> {
  await pause(job.length * 100, null, { signal });
  return job.toUpperCase();
}

/**
 * Claims a job.
 * @returns the revision of the claim, or null if another worker has the job
 */
async function claim(id: string): Promise<number | null> {
  try {
    const options = { ifAbsent: true, lease: lease.id };
    return (await store.set(`jobs/claimed/${id}`, "", options)).revision;
  } catch (error) {
    if (error instanceof KVClientError && error.code === "CONDITION_FAILED") return null;
    throw error;
  }
}

async function work(id: string): Promise<boolean> {
  const claimed = await claim(id);
  if (claimed === null) return false;
  const job = await store.get(`jobs/waiting/${id}`);
  if (job === null) {
    // Drop the claim: another worker finished the job just before this one claimed it.
    await store.delete(`jobs/claimed/${id}`);
    return false;
  }
  const result = await run(job.text(), lease.signal).then(
    (value) => ({ key: `jobs/done/${id}`, value }),
    (error: unknown) => ({ key: `jobs/failed/${id}`, value: String(error) }),
  );
  // If the claim was lost, another worker has the job, and this result doesn't count.
  lease.signal.throwIfAborted();
  const { succeeded } = await store.txn({
    if: [{ key: `jobs/claimed/${id}`, createRevision: claimed }],
    do: [
      { type: "put", ...result },
      { type: "delete", key: `jobs/waiting/${id}` },
      { type: "delete", key: `jobs/claimed/${id}` },
    ],
  });
  if (succeeded) console.log(`${result.key}: ${result.value}`);
  return succeeded;
}

let changed = Promise.withResolvers<void>();
await using jobs = await store.cache({
  prefix: "jobs/",
  onChange: () => {
    changed.resolve();
    changed = Promise.withResolvers();
  },
});
for (const { signal } of [lease, jobs]) {
  signal.addEventListener("abort", () => changed.resolve());
}
console.log("ready");

for (;;) {
  lease.signal.throwIfAborted();
  const next = changed.promise;
  const keys = new Set(jobs.entries().map((entry) => entry.keyText()));
  const waiting = [...keys].filter((key) => key.startsWith("jobs/waiting/")).sort();
  const id = waiting
    .map((key) => key.slice("jobs/waiting/".length))
    .find((name) => !keys.has(`jobs/claimed/${name}`));
  if (id === undefined || !(await work(id))) await next;
}
