/** Migrates data before a service starts. Any number of copies may run this at the same time. */
import { KVStoreClient } from "@kvcluster/client";

await using store = new KVStoreClient({
  endpoints: process.env["KV_ENDPOINTS"] ?? "http://127.0.0.1:6500",
  auth: { tokenFile: process.env["KV_TOKEN_FILE"] ?? ".data/token" },
});

/** Each step converts one user's record, and must be idempotent. */
const steps: readonly ((user: string) => string)[] = [
  // The first migration step converts a user's record from plain text to JSON.
  (user) => (user.startsWith("{") ? user : JSON.stringify({ name: user })),
  // The second migration step gives every user record a default role.
  (user) => JSON.stringify({ role: "guest", ...JSON.parse(user) }),
];

async function changeUsers(step: (user: string) => string, signal: AbortSignal): Promise<void> {
  for await (const user of store.list({ prefix: "users/", signal })) {
    const value = step(user.text());
    if (value === user.text()) continue;
    const { type } = await store.compareAndSet(user.key, user.modRevision, { value, signal });
    if (type === "conflict") throw new Error(`${user.keyText()} has just changed: run this again`);
  }
}

// The signal fires when the lock is lost. Then the migration fails, and can be started again.
await store.withLock("migrations/users", { ttlMs: 15_000 }, async ({ signal }) => {
  for (;;) {
    const progress = await store.get("migrations/users-done", { signal });
    const done = Number(progress?.text() ?? 0);
    const step = steps[done];
    if (step === undefined) return;
    await changeUsers(step, signal);
    const change = { value: String(done + 1), signal };
    const expected = progress?.modRevision ?? null;
    const { type } = await store.compareAndSet("migrations/users-done", expected, change);
    if (type === "conflict") throw new Error("another migration has run at the same time");
    console.log(`step ${done + 1} of ${steps.length} is done`);
  }
});
console.log("the users are up to date");
