import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "../../codec/index.ts";
import { FORMATS } from "./calls.ts";

test("a write names its client's namespace to the shard that counts its disk space", () => {
  const [format] = FORMATS.propose;
  const command = { type: "reject", code: "CONFLICT" } as const;
  const client = { issuer: "issuer", subject: "a" };
  for (const writer of [null, client, { ...client, namespace: "red/" }]) {
    assert.deepEqual(decode(format, encode(format, { command, writer })).writer, writer);
  }
});
