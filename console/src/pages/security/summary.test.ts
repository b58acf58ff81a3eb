import assert from "node:assert/strict";
import { test } from "node:test";
import { summarize } from "./summary.ts";

const client = {
  port: "client",
  notBefore: "",
  notAfter: "",
  renewals: 0,
  isStale: false,
} as const;
const peer = { ...client, port: "peer" } as const;
const values = { keys: 9, sealingKey: "k1", pendingChanges: [] };
const member = { name: "n1", time: "", audit: null, values, clients: [] };

test("the security page's headline says what is encrypted", () => {
  const cases = [
    [[client, peer], "ok", "Connections and values are encrypted"],
    [[peer], "warn", "Values are encrypted, connections of clients aren’t"],
    [[client], "ok", "Values are encrypted, connections between members aren’t"],
    [[], "warn", "Values are encrypted, connections aren’t"],
  ] as const;
  for (const [certificates, tone, sentence] of cases) {
    assert.deepEqual(summarize({ members: [{ ...member, certificates }], silent: [] }, []), {
      tone,
      sentence,
    });
  }
});
