/**
 * An object store in an S3 bucket. It uses only what all servers agree on: no conditional writes,
 * multipart uploads or `StartAfter`. The SDK signs and retries; this file limits time and size.
 */
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import {
  type $Command,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  type S3ClientResolvedConfig,
  type ServiceInputTypes,
  type ServiceOutputTypes,
} from "@aws-sdk/client-s3";
import { ArchiveError, type Listing, type ObjectStore } from "../../archive/index.ts";
import { checkNameCount, checkObjectBytes, checkPath, isName, type StoreLimits } from "./limits.ts";
import { readS3Files, s3Config } from "./s3-config.ts";
import { fieldOf } from "./store-error.ts";
import type { S3Location } from "./store-url.ts";
import { type Watchdog, withWatchdog } from "./watchdog.ts";

const MIB = 2 ** 20;
/** The SDK parses a page without yielding to the event loop. */
const PAGE_NAMES = 500;
/** Maximum size of a response that isn't an object. */
const DOCUMENT_BYTES_MAX = 4 * MIB;
const UPLOAD_MS_PER_MIB = { min: 1000, max: 16_000 };

export class S3Store implements ObjectStore {
  readonly #location: S3Location;
  readonly #limits: StoreLimits;
  #current: { readonly files: string; readonly client: S3Client } | null = null;
  /**
   * Socket buffers hide an upload's progress, so a slow link looks like a silent server. Uploads
   * get this much extra time, which grows after a timeout and shrinks after a fast upload.
   */
  #uploadMsPerMib = UPLOAD_MS_PER_MIB.min;

  constructor(location: S3Location, limits: StoreLimits) {
    this.#location = location;
    this.#limits = limits;
  }

  async put(path: string, bytes: Uint8Array): Promise<void> {
    checkObjectBytes(bytes.length, this.#limits);
    const input = { ...this.#address(path), Body: bytes, ContentMD5: await md5(bytes) };
    const command = new PutObjectCommand(input);
    // The signature covers Content-MD5, so a second hash of the body would only cost time.
    command.middlewareStack.add(
      (next) => (call) => {
        Object(call.request).headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD";
        return next(call);
      },
      { step: "build" },
    );
    const extraMs = (this.#uploadMsPerMib * bytes.length) / MIB;
    const startedMs = performance.now();
    try {
      const { ETag } = await this.#send(command, extraMs);
      if (ETag === undefined) throw unexpected("the response to an upload has no ETag");
      if (performance.now() - startedMs < extraMs / 4) this.#scaleUploadTime(1 / 2);
    } catch (error) {
      if (fieldOf(error, "code") === "ETIMEDOUT") this.#scaleUploadTime(2);
      throw error;
    }
  }

  async get(path: string): Promise<Uint8Array | null> {
    const found = await this.#send(new GetObjectCommand(this.#address(path))).catch(nullIfMissing);
    if (found === null) return null;
    if (!(found.Body instanceof Readable)) throw unexpected("the response has no body");
    return Buffer.concat(await found.Body.toArray());
  }

  async list(directory: string): Promise<Listing> {
    const { bucket, prefix: root } = this.#location;
    const prefix = directory === "" ? root : `${root}${checkPath(directory)}/`;
    const input = { Bucket: bucket, Prefix: prefix, Delimiter: "/", MaxKeys: PAGE_NAMES };
    // A substring would keep its page's whole XML in memory.
    const nameOf = (key = ""): string =>
      key.startsWith(prefix) ? Buffer.from(key.slice(prefix.length)).toString() : "";
    const objects = new Map<string, { name: string; bytes: number }>();
    const directories = new Set<string>();
    let token: string | undefined;
    for (let pages = 0; ; pages += 1) {
      const page = await this.#send(
        new ListObjectsV2Command({ ...input, ContinuationToken: token }),
      );
      // Anything else that passed for an empty archive would let a cluster start blank.
      if (page.IsTruncated === undefined) throw unexpected("the response isn't a listing");
      for (const { Key, Size = 0 } of page.Contents ?? []) {
        const name = nameOf(Key);
        if (isName(name)) objects.set(name, { name, bytes: Size });
      }
      for (const { Prefix } of page.CommonPrefixes ?? []) {
        const name = nameOf(Prefix).replace(/\/$/, "");
        if (isName(name)) directories.add(name);
      }
      // Pages may be empty, so they count, too.
      checkNameCount(Math.max(objects.size + directories.size, pages * PAGE_NAMES), this.#limits);
      if (!page.IsTruncated)
        return { objects: [...objects.values()], directories: [...directories] };
      if (!page.NextContinuationToken || page.NextContinuationToken === token) {
        throw unexpected("a truncated listing has no new continuation token");
      }
      token = page.NextContinuationToken;
    }
  }

  async delete(path: string): Promise<void> {
    await this.#send(new DeleteObjectCommand(this.#address(path))).catch(nullIfMissing);
  }

  #address(path: string): { Bucket: string; Key: string } {
    return { Bucket: this.#location.bucket, Key: this.#location.prefix + checkPath(path) };
  }

  #scaleUploadTime(factor: number): void {
    const { min, max } = UPLOAD_MS_PER_MIB;
    this.#uploadMsPerMib = Math.min(max, Math.max(min, this.#uploadMsPerMib * factor));
  }

  /** A replaced client finishes its requests, and its sockets close when they are idle. */
  #client(): S3Client {
    const contents = readS3Files(this.#location);
    const files = JSON.stringify(contents);
    if (this.#current?.files !== files) {
      const client = new S3Client(s3Config(this.#location, contents, this.#limits));
      this.#current = { files, client };
    }
    return this.#current.client;
  }

  #send<Input extends ServiceInputTypes, Output extends ServiceOutputTypes>(
    command: $Command<Input, Output, S3ClientResolvedConfig, ServiceInputTypes, ServiceOutputTypes>,
    extraMs = 0,
  ): Promise<Output> {
    const isGet = command instanceof GetObjectCommand;
    return withWatchdog(this.#limits, (watchdog) => {
      // The innermost step reads the whole body, so the SDK's retries cover that, too.
      command.middlewareStack.add(
        (next) => async (call) => {
          watchdog.expect("a response", extraMs);
          const result = await next(call);
          const response: { statusCode: number; body: Readable } = Object(result.response);
          const isObject = isGet && response.statusCode === 200;
          const bytesMax = isObject ? this.#limits.objectBytesMax : DOCUMENT_BYTES_MAX;
          response.body = Readable.from(await readBody(response.body, bytesMax, watchdog));
          return result;
        },
        { step: "deserialize", priority: "low" },
      );
      watchdog.expect("credentials");
      return this.#client().send(command, { abortSignal: watchdog.signal });
    });
  }
}

async function readBody(body: Readable, bytesMax: number, watchdog: Watchdog): Promise<Buffer[]> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    watchdog.expect("the rest of a response");
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > bytesMax) {
      throw new ArchiveError("ARCHIVE_TOO_LARGE", `a response has more than ${bytesMax} bytes`);
    }
  }
  return chunks;
}

/** Yields to the event loop after each MiB, which takes about 2 ms. */
async function md5(bytes: Uint8Array): Promise<string> {
  const hash = createHash("md5");
  for (let at = 0; at < bytes.length; at += MIB) {
    if (at > 0) await setImmediate();
    hash.update(bytes.subarray(at, at + MIB));
  }
  return hash.digest("base64");
}

/** Any other 404 means a missing bucket, or comes from a proxy. */
function nullIfMissing(error: unknown): null {
  if (fieldOf(error, "name") === "NoSuchKey") return null;
  throw error;
}

function unexpected(what: string): ArchiveError {
  return new ArchiveError("EPROTO", `${what}: check that the endpoint is an S3 API`);
}
