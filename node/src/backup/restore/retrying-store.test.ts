import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryStore } from "../../../testing/archive/memory-store.ts";
import { ArchiveError } from "../../archive/index.ts";
import { withRetries } from "./retrying-store.ts";

test("bucket reads are retried for a while after a first success, unless denied", async () => {
  const codes: string[] = [];
  const failing = Object.assign(new MemoryStore(), {
    get: async () =>
      codes.length === 0 ? null : Promise.reject(new ArchiveError(codes.shift() ?? "", "")),
  });
  const policy = { signal: new AbortController().signal, onOutage: () => undefined };
  const store = withRetries(failing, { ...policy, outageMsMax: 60_000 });
  codes.push("ECONNREFUSED", "SlowDown", "AccessDenied", "SlowDown");
  await assert.rejects(store.get("a"), { code: "ECONNREFUSED" });
  await store.list("");
  await assert.rejects(store.get("a"), { code: "AccessDenied" });
  const impatient = withRetries(failing, { ...policy, outageMsMax: 0 });
  await impatient.list("");
  await assert.rejects(impatient.get("a"), { code: "SlowDown" });
});
