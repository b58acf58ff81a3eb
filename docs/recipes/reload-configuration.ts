/** A service that applies its configuration as soon as somebody changes it. */
import { once } from "node:events";
import { KVStoreClient, type RevisionChanges } from "@kvcluster/client";

interface Settings {
  readonly greeting: string;
  readonly usersMax: number;
}

/**
 * Parses the configuration.
 * @throws Error if it's incomplete
 */
function parse(text: string): Settings {
  const { greeting, usersMax } = JSON.parse(text);
  if (typeof greeting === "string" && Number.isInteger(usersMax)) return { greeting, usersMax };
  throw new Error(`want a greeting and usersMax, got ${text}`);
}

const KEY = "config/shop.json";

let settings: Settings = { greeting: "Hello", usersMax: 100 };

function apply({ revision, changes }: RevisionChanges): void {
  for (const { entry } of changes) {
    // If the key was deleted, keep the last configuration.
    if (entry === null) continue;
    // The prefix also matches other keys, such as config/shop.json.bak.
    if (entry.keyText() !== KEY) continue;
    try {
      settings = parse(entry.text());
      console.log(`revision ${revision}: ${settings.greeting}, up to ${settings.usersMax} users`);
    } catch (error) {
      console.error(`revision ${revision} is ignored: ${error}`);
    }
  }
}

await using store = new KVStoreClient({
  endpoints: process.env["KV_ENDPOINTS"] ?? "http://127.0.0.1:6500",
  auth: { tokenFile: process.env["KV_TOKEN_FILE"] ?? ".data/token" },
});
await using cache = await store.cache({ prefix: KEY, onChange: apply });
console.log("ready");

// The cache stops only if the store rejects the watch, as when the token loses its permission.
if (!cache.signal.aborted) await once(cache.signal, "abort");
throw cache.signal.reason;
