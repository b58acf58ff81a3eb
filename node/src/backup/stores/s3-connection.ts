/** Sends requests to an S3 server. The SDK signs and retries; this file limits time and size. */
import { Readable } from "node:stream";
import {
  type $Command,
  S3Client,
  type S3ClientResolvedConfig,
  type ServiceInputTypes,
  type ServiceOutputTypes,
} from "@aws-sdk/client-s3";
import { ArchiveError } from "../../archive/index.ts";
import { ByteWriter } from "../../codec/index.ts";
import type { StoreLimits } from "./limits.ts";
import { readS3Files, s3Config } from "./s3-config.ts";
import { fieldOf } from "./store-error.ts";
import type { S3Location } from "./store-url.ts";
import { type Watchdog, withWatchdog } from "./watchdog.ts";

/** Maximum size of a response that isn't an object. */
const DOCUMENT_BYTES_MAX = 4 * 2 ** 20;
const STALE_CREDENTIALS =
  /^(InvalidAccessKeyId|SignatureDoesNotMatch|(Expired|Invalid)Token\w*|TokenRefreshRequired)$/;

/** The permission that a request needs, as a bucket policy names it. */
type Action =
  | "PutObject"
  | "GetObject"
  | "GetObjectVersion"
  | "DeleteObject"
  | "ListBucket"
  | "ListBucketVersions"
  | "GetBucketVersioning";

export class S3Connection {
  readonly location: S3Location;
  readonly limits: StoreLimits;
  /** The `Server` header of the last response. */
  server = "";
  #current: { readonly files: string; readonly client: S3Client } | null = null;

  constructor(location: S3Location, limits: StoreLimits) {
    this.location = location;
    this.limits = limits;
  }

  /**
   * Sends an S3 command.
   * @throws the SDK's error, with the needed permission in `action`
   */
  async send<Input extends ServiceInputTypes, Output extends ServiceOutputTypes>(
    action: Action,
    command: $Command<Input, Output, S3ClientResolvedConfig, ServiceInputTypes, ServiceOutputTypes>,
    extraMs = 0,
  ): Promise<Output> {
    try {
      return await withWatchdog(this.limits, (watchdog) => {
        // Read the whole body in the innermost middleware, so that the SDK retries that too.
        command.middlewareStack.add(
          (next) => async (call) => {
            watchdog.expect("a response", extraMs);
            const result = await next(call);
            const response: { statusCode: number; body: Readable } = Object(result.response);
            const isObject = action.startsWith("GetObject") && response.statusCode === 200;
            const bytesMax = isObject ? this.limits.objectBytesMax : DOCUMENT_BYTES_MAX;
            const declared = Number(fieldOf(response, "headers", "content-length")) || 0;
            this.server = fieldOf(response, "headers", "server");
            const body = await readBody(response.body, { bytesMax, declared }, watchdog);
            response.body = Readable.from([Buffer.from(body.buffer, body.byteOffset, body.length)]);
            return result;
          },
          { step: "deserialize", priority: "low" },
        );
        watchdog.expect("credentials");
        return this.#client().send(command, { abortSignal: watchdog.signal });
      });
    } catch (error) {
      // Replace the client, because it never reloads credentials that have no expiry time.
      if (STALE_CREDENTIALS.test(fieldOf(error, "name"))) this.#current = null;
      throw Object.assign(Object(error), { action });
    }
  }

  /** A replaced client finishes its requests, and its sockets close when they are idle. */
  #client(): S3Client {
    const contents = readS3Files(this.location);
    const files = JSON.stringify(contents);
    if (this.#current?.files !== files) {
      const client = new S3Client(s3Config(this.location, contents, this.limits));
      this.#current = { files, client };
    }
    return this.#current.client;
  }
}

/** Reads a response body. Copies each chunk at once, since kept chunks cause full GCs. */
async function readBody(
  body: Readable,
  { bytesMax, declared }: { readonly bytesMax: number; readonly declared: number },
  watchdog: Watchdog,
): Promise<Uint8Array> {
  const writer = new ByteWriter(Math.min(declared, bytesMax));
  for await (const chunk of body) {
    watchdog.expect("the rest of a response");
    if (writer.length + chunk.length > bytesMax)
      throw new ArchiveError("ARCHIVE_TOO_LARGE", `a response has more than ${bytesMax} bytes`);
    writer.raw(chunk);
  }
  return writer.finish();
}

export function unexpected(what: string): ArchiveError {
  return new ArchiveError("EPROTO", `${what}: check that the endpoint is an S3 API`);
}

/** Returns null if the request was denied or the server doesn't implement it. */
export function nullIfUnavailable(error: unknown): null {
  const status = fieldOf(error, "$metadata", "httpStatusCode");
  const isStale = STALE_CREDENTIALS.test(fieldOf(error, "name"));
  if (!isStale && ["400", "403", "405", "501"].includes(status)) return null;
  throw error;
}
