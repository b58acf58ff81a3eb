/**
 * etcd's requests as gRPC messages, and its response to a range: protobuf by hand (rpc.proto of
 * etcd 3.x), because the generator must cost little and needs six fields of it.
 */
import {
  LEASE_SECONDS,
  type Operation,
  type Page,
  type PageRequest,
  type Put,
} from "./protocol.ts";

const LENGTH_DELIMITED = 2;
const GRPC_HEAD_BYTES = 5;

function varint(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  while (rest >= 0x80) {
    bytes.push((rest % 0x80) | 0x80);
    rest = Math.floor(rest / 0x80);
  }
  bytes.push(rest);
  return bytes;
}

function bytesField(field: number, bytes: Buffer): Buffer {
  return Buffer.concat([
    Buffer.from([(field << 3) | LENGTH_DELIMITED, ...varint(bytes.length)]),
    bytes,
  ]);
}

function numberField(field: number, value: number): Buffer {
  return Buffer.from([field << 3, ...varint(value)]);
}

/** PutRequest: 1 key, 2 value. */
function putRequest({ key, value }: Put): Buffer {
  return Buffer.concat([bytesField(1, Buffer.from(key)), bytesField(2, value)]);
}

/** TxnRequest: 2 what to do when all conditions hold; RequestOp: 2 a put. */
function txnRequest(puts: readonly Put[]): Buffer {
  return Buffer.concat(puts.map((put) => bytesField(2, bytesField(2, putRequest(put)))));
}

/** TxnRequest: 1 a condition. Compare: 1 "less" is 2, 2 what (by default the version), 3 key, 4. */
function conditionOn({ key }: Put): Buffer {
  return bytesField(
    1,
    Buffer.concat([numberField(1, 2), bytesField(3, Buffer.from(key)), numberField(4, 2 ** 40)]),
  );
}

/** WatchRequest: 1 creates a watch. WatchCreateRequest: 1 key, 2 range end. */
export function watchRequest(prefix: string): Buffer {
  return framed(
    bytesField(
      1,
      Buffer.concat([bytesField(1, Buffer.from(prefix)), bytesField(2, endOf(prefix))]),
    ),
  );
}

/** The first key after all that start with the prefix, which is ASCII. */
function endOf(prefix: string): Buffer {
  const end = Buffer.from(prefix);
  end[end.length - 1] = (end[end.length - 1] ?? 0) + 1;
  return end;
}

/** RangeRequest: 1 key, 2 range end, 3 limit, 4 revision. `after` is `revision:last key`. */
function rangeRequest({ prefix, limit, after }: PageRequest): Buffer {
  const colon = after?.indexOf(":") ?? -1;
  const start =
    after === null
      ? Buffer.from(prefix)
      : Buffer.concat([Buffer.from(after.slice(colon + 1)), Buffer.alloc(1)]);
  const range = [bytesField(1, start), bytesField(2, endOf(prefix)), numberField(3, limit)];
  if (after !== null) range.push(numberField(4, Number(after.slice(0, colon))));
  return Buffer.concat(range);
}

function requestOf(operation: Operation): Buffer {
  switch (operation.kind) {
    case "put":
      return putRequest(operation);
    case "get":
      return bytesField(1, Buffer.from(operation.key));
    case "batch":
      return txnRequest(operation.puts);
    case "txn":
      return Buffer.concat([
        ...operation.puts.slice(0, 1).map(conditionOn),
        txnRequest(operation.puts),
      ]);
    // LeaseGrantRequest: 1 time to live in seconds, 2 id. LeaseKeepAliveRequest: 1 id.
    case "grant":
      return Buffer.concat([numberField(1, LEASE_SECONDS), numberField(2, operation.lease)]);
    case "renew":
      return numberField(1, operation.lease);
    // LockRequest: 1 name, 2 lease. UnlockRequest: 1 key.
    case "lock":
      return Buffer.concat([bytesField(1, Buffer.from("bench")), numberField(2, operation.lease)]);
    case "unlock":
      return bytesField(1, operation.key);
    case "page":
      return rangeRequest(operation);
  }
}

/** A request as gRPC frames it: not compressed, length, message. */
export function grpcMessage(operation: Operation): Buffer {
  return framed(requestOf(operation));
}

function framed(message: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(GRPC_HEAD_BYTES + message.length);
  bytes[0] = 0;
  bytes.writeUInt32BE(message.length, 1);
  message.copy(bytes, GRPC_HEAD_BYTES);
  return bytes;
}

/** Reads fields of one message, front to back. */
class FieldReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  varint(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 0x80) {
      const byte = this.#bytes[this.#at] ?? 0;
      this.#at += 1;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  }

  bytes(): Buffer {
    const length = this.varint();
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}

/** Calls with each field's number and either its bytes or its value. */
function eachField(
  message: Buffer,
  use: (field: number, content: { readonly bytes: Buffer | null; readonly value: number }) => void,
): void {
  const reader = new FieldReader(message);
  while (!reader.isAtEnd) {
    const tag = reader.varint();
    const isBytes = (tag & 7) === LENGTH_DELIMITED;
    use(
      tag >> 3,
      isBytes ? { bytes: reader.bytes(), value: 0 } : { bytes: null, value: reader.varint() },
    );
  }
}

/** Field 1 of KeyValue. */
function keyOf(keyValue: Buffer): string {
  const reader = new FieldReader(keyValue);
  reader.varint();
  return reader.bytes().toString("latin1");
}

/**
 * RangeResponse: 1 header (whose 3 is the revision), 2 each key, 3 more. A page that follows is
 * read at the first one's revision, which its own header does not report: it names the present one.
 */
export function readRangePage({ after }: PageRequest, body: Buffer): Page {
  let keys = 0;
  let revision = 0;
  let more = false;
  let last: Buffer | null = null;
  eachField(body.subarray(GRPC_HEAD_BYTES), (field, { bytes, value }) => {
    if (field === 1 && bytes !== null) {
      eachField(bytes, (inner, content) => {
        if (inner === 3) revision = content.value;
      });
    } else if (field === 2) {
      keys += 1;
      last = bytes;
    } else if (field === 3) {
      more = value === 1;
    }
  });
  if (after !== null) revision = Number(after.slice(0, after.indexOf(":")));
  return { revision, keys, next: more && last !== null ? `${revision}:${keyOf(last)}` : null };
}

/** LockResponse: 2 key. */
export function lockKeyOf(body: Buffer): Buffer {
  let key = Buffer.alloc(0);
  eachField(body.subarray(GRPC_HEAD_BYTES), (field, { bytes }) => {
    if (field === 2 && bytes !== null) key = Buffer.from(bytes);
  });
  return key;
}
