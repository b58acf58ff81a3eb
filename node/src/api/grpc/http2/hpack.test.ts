import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { seededRandom } from "../../../../../tests/seeded-random.test-kit.ts";
import { realRuntime } from "../../../runtime/index.ts";
import { Scheduler } from "../../../service/index.ts";
import { UnfinishedHeaders } from "../../http1/index.ts";
import { Connection } from "./connection.ts";
import { FrameQueue } from "./frame-queue.ts";
import { encodeHeaders, FIELDS_MAX, HeaderDecoder } from "./hpack.ts";
import { decodeHuffman } from "./huffman.ts";

function hex(text: string): Buffer {
  return Buffer.from(text, "hex");
}

test("the example requests of RFC 7541, C.4 are decoded", () => {
  const decoder = new HeaderDecoder(4096);
  const blocks = [
    "828684418cf1e3c2e5f23a6ba0ab90f4ff",
    "828684be5886a8eb10649cbf",
    "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf",
  ].map((block) => decoder.decode(hex(block))?.map(({ name, value }) => `${name} ${value}`));
  assert.deepEqual(blocks[2], [
    ":method GET",
    ":scheme https",
    ":path /index.html",
    ":authority www.example.com",
    "custom-key custom-value",
  ]);
});

test("a header block with too many fields is rejected", () => {
  const decoder = new HeaderDecoder(65_536);
  assert.equal(decoder.decode(Buffer.alloc(FIELDS_MAX, 0x82))?.length, FIELDS_MAX);
  assert.equal(decoder.decode(Buffer.alloc(FIELDS_MAX + 1, 0x82)), null);
});

/** Encodes a header field that is added to the HPACK table. */
function kept(name: string, value: string): Buffer {
  return Buffer.concat([hex("40"), encodeHeaders({ [name]: value }).subarray(2)]);
}

test("an oversized header block still updates the HPACK table, however it's split", () => {
  const tooMany = Buffer.alloc(FIELDS_MAX + 1, 0x82);
  const unkept = encodeHeaders({ long: "a".repeat(20_000) }).subarray(1);
  for (const size of [1, 2, 3, 200, 16_384]) {
    const decoder = new HeaderDecoder(4096);
    const decode = (...parts: readonly Buffer[]) => {
      const block = Buffer.concat(parts);
      for (let at = 0; at < block.length; at += size) decoder.push(block.subarray(at, at + size));
      return decoder.decode(Buffer.alloc(0))?.map(({ name }) => name) ?? null;
    };
    assert.equal(decode(kept("a", "1"), tooMany, kept("b", "2".repeat(300))), null);
    assert.equal(decode(unkept, kept("c", "3")), null);
    assert.deepEqual(decode(hex("bebfc0")), ["c", "b", "a"]);
    assert.equal(decode(kept("d".repeat(20_000), "4"), kept("e", "5")), null);
    assert.deepEqual(decode(hex("be")), ["e"]);
    assert.throws(() => decode(hex("bf")), /unknown index/);
  }
});

test("a header block that ends inside a field is an error", () => {
  const long = kept("a", "1".repeat(20_000));
  for (const length of [1, 2, 3, 4, 100]) {
    assert.throws(() => new HeaderDecoder(4096).decode(long.subarray(0, length)), /incomplete/);
  }
});

test("Huffman padding must be a short run of ones, and the EOS code is rejected", () => {
  assert.equal(decodeHuffman(hex("1f")), "a");
  assert.equal(decodeHuffman(hex("fffffff3")), "\n");
  for (const text of ["18", "1fff", "ffffffff"]) assert.throws(() => decodeHuffman(hex(text)));
});

test("node:http2 and this server understand each other's headers", async (t) => {
  const names = ["accept", "etag", "via", "www-authenticate", "token", "x-other"];
  const server = createServer((socket) => {
    const connection = new Connection(socket, {
      ...{ headerBytesMax: 65_536, prefaceMs: 1, keepAliveMs: 1, stalledMs: 1 },
      ...{ onRejected: () => undefined, holdTooLarge: () => null },
      unfinished: new UnfinishedHeaders(),
      headerNames: new Set(names),
      frameQueue: new FrameQueue(new Scheduler(realRuntime).frames),
      handle: (stream) => {
        const echoed = [...stream.headers].filter(([name]) => name[0] !== ":");
        stream.end(encodeHeaders({ ":status": "200", ...Object.fromEntries(echoed) }));
        return { received() {}, ended() {}, drained() {}, closed() {} };
      },
    });
    socket.on("data", (bytes: Buffer) => connection.receive(bytes));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  t.after(() => session.close(() => server.close()));
  const random = seededRandom(1);
  const below = (limit: number): number => Math.floor(random() * limit);
  // Use mostly characters with short Huffman codes, or the client wouldn't compress the value.
  const character = (): number => (below(12) === 0 ? 0x20 + below(0xe0) : 0x61);
  const values = Array.from({ length: 300 }, (_, length) =>
    `<${String.fromCharCode(...Array.from({ length }, character))}>`.replaceAll("\x7f", "a"),
  );
  for (let i = 0; i < 500; i += 1) {
    const sent = Object.fromEntries(names.map((name) => [name, values[below(values.length)]]));
    const [response] = await once(session.request(sent), "response");
    for (const name of names) assert.equal(response[name], sent[name]);
  }
});
