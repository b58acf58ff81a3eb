/** A Kubernetes KMS v2 plugin with an in-memory key. Tests can stop it or make it reject calls. */
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Http2Server, type ServerHttp2Stream } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";

const BYTES = WireType.LengthDelimited;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const KEY_ID = "key-of-keys";
const PLACE = "kvcluster.test/place";

export class TestKms {
  readonly socket: string;
  /** If not empty, the plugin rejects calls with this reason. */
  rejection = "";
  /** The number of calls that the plugin has served. */
  calls = 0;
  readonly #key: Buffer;
  #server: Http2Server | null = null;

  /**
   * Creates a fake KMS plugin.
   * @param fixed its socket and key; by default, both are random
   */
  constructor(t: Pick<TestContext, "after">, fixed?: { socket: string; key: Buffer }) {
    this.#key = fixed?.key ?? randomBytes(32);
    if (fixed !== undefined) {
      this.socket = fixed.socket;
      return;
    }
    const directory = mkdtempSync(join(tmpdir(), "kv-kms-"));
    this.socket = join(directory, "socket");
    t.after(async () => {
      await this.stop();
      rmSync(directory, { recursive: true, force: true });
    });
  }

  async start(): Promise<this> {
    const server = createServer();
    server.on("stream", (stream: ServerHttp2Stream, headers) => {
      void this.#respond(stream, String(headers[":path"]));
    });
    server.listen(this.socket);
    await once(server, "listening");
    this.#server = server;
    return this;
  }

  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = null;
    if (server === null) return;
    const closed = once(server, "close");
    server.close();
    await closed;
  }

  async #respond(stream: ServerHttp2Stream, path: string): Promise<void> {
    const body = Buffer.concat(await stream.toArray());
    this.calls += 1;
    const headers = { ":status": 200, "content-type": "application/grpc" };
    if (this.rejection !== "") {
      const status = { "grpc-status": "7", "grpc-message": encodeURIComponent(this.rejection) };
      stream.respond({ ...headers, ...status }, { endStream: true });
      return;
    }
    const fields = fieldsOf(body.subarray(5));
    const message = path.endsWith("/Encrypt") ? this.#encrypt(fields) : this.#decrypt(fields);
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(message.length, 1);
    stream.respond(headers, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.end(Buffer.concat([prefix, message]));
  }

  #encrypt(fields: ReadonlyMap<number, Uint8Array>): Uint8Array {
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv("aes-256-gcm", this.#key, nonce);
    const ciphertext = [nonce, cipher.update(fields.get(1) ?? ""), cipher.final()];
    const annotation = new BinaryWriter().tag(1, BYTES).string(PLACE).tag(2, BYTES).string("here");
    return new BinaryWriter()
      .tag(1, BYTES)
      .bytes(Buffer.concat([...ciphertext, cipher.getAuthTag()]))
      .tag(2, BYTES)
      .string(KEY_ID)
      .tag(3, BYTES)
      .bytes(annotation.finish())
      .finish();
  }

  #decrypt(fields: ReadonlyMap<number, Uint8Array>): Uint8Array {
    const [sealed = Buffer.alloc(0), keyId, annotation] = [1, 3, 4].map((at) => fields.get(at));
    if (String(Buffer.from(keyId ?? [])) !== KEY_ID) throw new Error("the key's ID is missing");
    if (!String(Buffer.from(annotation ?? [])).includes(PLACE)) throw new Error("no annotation");
    const decipher = createDecipheriv("aes-256-gcm", this.#key, sealed.subarray(0, NONCE_BYTES));
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
    const plain = decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES));
    return new BinaryWriter()
      .tag(1, BYTES)
      .bytes(Buffer.concat([plain, decipher.final()]))
      .finish();
  }
}

function fieldsOf(message: Uint8Array): ReadonlyMap<number, Uint8Array> {
  const reader = new BinaryReader(message);
  const fields = new Map<number, Uint8Array>();
  while (reader.pos < reader.len) {
    const [field] = reader.tag();
    fields.set(field, reader.bytes());
  }
  return fields;
}
