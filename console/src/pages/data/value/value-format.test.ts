import assert from "node:assert/strict";
import { test } from "node:test";
import { fromBytes, fromText, showBytes, toBytes } from "../byte-string.ts";
import { compactJson, formatOf, indentJson, summarize, textIn } from "./value-format.ts";

test("a value's format is detected from its content", () => {
  const formats = {
    json: ['{"a":1}', "[]", "900", "true", '"x"'],
    yaml: ["a: 1\nb: 2", "# note\nserver:\n  port: 1", "- a\n- b", "---\na: 1"],
    text: ["hello", "postgres://db:5432", "12:30", "a\tb", ""],
  };
  for (const [format, texts] of Object.entries(formats)) {
    for (const text of texts) assert.equal(formatOf(fromText(text)), format, text);
  }
  assert.equal(formatOf(fromBytes(Uint8Array.of(0xff, 0xfe))), "hex");
  assert.equal(formatOf(fromText("a\0b")), "hex");
});

test("JSON is indented without changing its tokens", () => {
  const text =
    '{"id":12345678901234567890,"id":1.0,"s":"a, b: {\\"c\\"}","l":["DE","A[]"],"o":{},"n":[{}]}';
  const shown = indentJson(text);
  assert.equal(
    shown,
    `{
  "id": 12345678901234567890,
  "id": 1.0,
  "s": "a, b: {\\"c\\"}",
  "l": ["DE", "A[]"],
  "o": {},
  "n": [
    {}
  ]
}`,
  );
  assert.equal(compactJson(shown), text);
  assert.equal(textIn(fromText('{\n "a":1}'), "json"), '{\n "a":1}', "its writer's own lines stay");
});

test("a value is summarized as one short line for display in the table of keys", () => {
  const summaries = {
    '{"enabled":true,"rollout":{"percent":25,"to":["DE","AT"]},"x":{},"id":12345678901234567890}':
      "enabled: true, rollout.percent: 25, rollout.to: [DE, AT], id: 12345678901234567890",
    '{"a":{"b":{"c":1}},"d":2}': "a.b.c: 1, d: 2",
    "900": "900",
    "a: 1\nb: 2": "a: 1 b: 2",
    "voilà,\tà demain": "voilà, à demain",
    [`a${"語".repeat(100)}`]: `a${"語".repeat(52)}`,
  };
  for (const [value, summary] of Object.entries(summaries)) {
    assert.equal(summarize(fromText(value)), summary);
  }
  const large = fromBytes(new Uint8Array(1_000_000).fill(0x61));
  assert.ok(summarize(large).length <= 160);
});

test("binary values are shown as a hex dump with offsets and characters", () => {
  const value = fromBytes(Uint8Array.of(0, 0x41, 0xff, ...new Uint8Array(14).fill(0x62)));
  const [first, second] = textIn(value, "hex").split("\n");
  assert.equal(first, "000000  00 41 ff 62 62 62 62 62 62 62 62 62 62 62 62 62  ·A·bbbbbbbbbbbbb");
  assert.match(second ?? "", /^000010 {2}62 /);
});

test("arbitrary bytes survive conversion, and invisible characters are escaped for display", () => {
  const bytes = Uint8Array.from({ length: 20_000 }, (_, at) => at % 256);
  assert.deepEqual(toBytes(fromBytes(bytes)), bytes);
  assert.equal(showBytes(fromText("grün/a\n\u202eb")), "grün/a\\x0a\\u202eb");
  assert.equal(showBytes("\xff/a"), "\\xff/a");
});
