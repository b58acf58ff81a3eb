/** A web server that allows each user ten requests a minute, however many servers there are. */
import { createServer } from "node:http";
import { KVClientError, KVStoreClient } from "@kvcluster/client";

const REQUESTS_MAX = 10;
const WINDOW_MS = 60_000;
/** Maximum attempts to update a counter. A user's concurrent requests conflict with each other. */
const ATTEMPTS_MAX = 20;

await using store = new KVStoreClient({
  endpoints: process.env["KV_ENDPOINTS"] ?? "http://127.0.0.1:6500",
  auth: { tokenFile: process.env["KV_TOKEN_FILE"] ?? ".data/token" },
  // A short timeout keeps the rate limiter from delaying requests.
  limits: { timeoutMs: Number(process.env["KV_TIMEOUT_MS"] ?? 500) },
});

async function isAllowed(user: string): Promise<boolean> {
  const window = Math.floor(Date.now() / WINDOW_MS);
  const key = `requests/${user}/${window}`;
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
    const entry = await store.get(key);
    const count = Number(entry?.text() ?? 0);
    if (count >= REQUESTS_MAX) return false;
    // A new counter gets a TTL of two rate limit windows, so the store deletes it later.
    const condition =
      entry === null
        ? { ifAbsent: true, ttlMs: 2 * WINDOW_MS }
        : { ifRevision: entry.modRevision, lease: "kept" };
    try {
      await store.set(key, String(count + 1), condition);
      return true;
    } catch (error) {
      const isConflict = error instanceof KVClientError && error.code === "CONDITION_FAILED";
      if (!isConflict) throw error;
    }
  }
  return false;
}

const server = createServer(async (request, response) => {
  const user = encodeURIComponent(String(request.headers["x-user"] ?? "anonymous"));
  const allowed = await isAllowed(user).catch((error: unknown) => {
    // Fails open: if the store is unavailable, the request is served.
    console.error(`no limit for ${user}: ${error}`);
    return true;
  });
  response.writeHead(allowed ? 200 : 429).end(allowed ? "welcome\n" : "too many requests\n");
});
server.listen(Number(process.env["PORT"] ?? 8080), "127.0.0.1", () => console.log("ready"));
await new Promise((resolve) => server.once("close", resolve));
