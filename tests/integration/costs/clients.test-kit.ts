/** Minimal clients of one node. They have no timers and never retry, unlike real client libraries. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, request } from "node:http";
import { type ClientHttp2Session, connect } from "node:http2";
import { text } from "node:stream/consumers";

export interface Member {
  readonly name: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly etcdAddress: string;
  readonly configFile: string;
}

interface Codec<T> {
  encode(message: T): Uint8Array;
  decode(bytes: Uint8Array): T;
}

/** A method of etcd's API: its path, and the formats of its request and response. */
export type Method<Request, Response> = readonly [string, Codec<Request>, Codec<Response>];

export interface Stream<Request, Response> {
  send(message: Request, isLast?: boolean): void;
  next(): Promise<Response>;
  close(): void;
}

const PREFIX_BYTES = 5;
const WINDOW_BYTES = 16 * 2 ** 20;

async function* messagesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, undefined> {
  let parts: Buffer[] = [];
  let missing = PREFIX_BYTES;
  for await (const chunk of chunks) {
    parts.push(chunk);
    missing -= chunk.length;
    if (missing > 0) continue;
    for (let rest = Buffer.concat(parts); missing <= 0; parts = [rest]) {
      const end = PREFIX_BYTES + (rest.length < PREFIX_BYTES ? 0 : rest.readUInt32BE(1));
      missing = end - rest.length;
      if (missing > 0) continue;
      yield rest.subarray(PREFIX_BYTES, end);
      rest = rest.subarray(end);
    }
  }
}

export class Client {
  readonly member: Member;
  readonly #token: string;
  readonly #agent = new Agent({ keepAlive: true });
  #session: ClientHttp2Session | null = null;

  constructor(member: Member, token: string) {
    this.member = member;
    this.#token = token;
    // Otherwise Node closes an idle connection after the real time that the server has announced.
    this.#agent.keepSocketAlive = () => true;
  }

  /** Sends an HTTP request. Resolves with the body, or with null for status 503. */
  async http(method: string, path: string, body: string | object = ""): Promise<string | null> {
    const json = typeof body === "object" && { "content-type": "application/json" };
    const headers = { authorization: `Bearer ${this.#token}`, ...json };
    const sent = request(this.member.clientAddress + path, { method, headers, agent: this.#agent });
    const [response] = await once(sent.end(json ? JSON.stringify(body) : body), "response");
    const received = await text(response);
    if (response.statusCode === 503) return null;
    assert.ok(response.statusCode < 300, received);
    return received;
  }

  open<Q, R>([path, input, output]: Method<Q, R>): Stream<Q, R> {
    const options = { settings: { initialWindowSize: WINDOW_BYTES }, maxSessionMemory: 1024 };
    this.#session ??= connect(`http://${this.member.etcdAddress}`, options, (session) =>
      session.setLocalWindowSize(WINDOW_BYTES),
    );
    const stream = this.#session.request({
      ":method": "POST",
      ":path": `/etcdserverpb.${path}`,
      "content-type": "application/grpc",
      token: this.#token,
    });
    const messages = messagesOf(stream);
    return {
      send(message, isLast = false) {
        const framed = Buffer.concat([Buffer.alloc(PREFIX_BYTES), input.encode(message)]);
        framed.writeUInt32BE(framed.length - PREFIX_BYTES, 1);
        if (isLast) stream.end(framed);
        else stream.write(framed);
      },
      next: async () =>
        output.decode((await messages.next()).value ?? assert.fail(`${path} ended`)),
      close: () => void messages.return(undefined),
    };
  }

  call<Q, R>(method: Method<Q, R>, message: NoInfer<Q>): Promise<R> {
    const stream = this.open(method);
    stream.send(message, true);
    return stream.next();
  }
}
