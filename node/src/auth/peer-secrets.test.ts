import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePeerSecrets } from "./peer-secrets.ts";

function parse(text: string, encoding: BufferEncoding = "latin1"): readonly string[] {
  return parsePeerSecrets(Buffer.from(text, encoding), "/secrets/peer").map((secret) =>
    Buffer.from(secret).toString("latin1"),
  );
}

test("a peer secret file has either one secret, or the new and the old one", () => {
  const [one, two] = ["a".repeat(32), "b".repeat(64)];
  assert.deepEqual(parse(one), [one]);
  assert.deepEqual(parse(`${two}\n${one}`), [two, one]);
  assert.deepEqual(parse(`${two}\r\n\r\n${one}\r\n`), [two, one]);
});

test("a file of random bytes is one secret, even if it contains a line break", () => {
  const bytes = `${"\x00\xff".repeat(32)}\n${"\x01\xfe".repeat(32)}`;
  assert.deepEqual(parse(bytes), [bytes]);
});

test("a file with a short secret, too many secrets or none is rejected without being quoted", () => {
  const long = "s".repeat(32);
  const short = /^\/secrets\/peer: a peer secret has 4 bytes, it needs at least 32$/;
  assert.throws(() => parse(`${long}\nshor`), { message: short });
  assert.throws(() => parse("\n"), {
    message: /^\/secrets\/peer has 0 peer secrets: it needs one/,
  });
  assert.throws(() => parse([long, long, long].join("\n")), { message: /has 3 peer secrets/ });
});
