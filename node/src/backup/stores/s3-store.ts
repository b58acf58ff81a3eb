/**
 * An object store in an S3 bucket. It needs only what all servers agree on: no conditional writes,
 * multipart uploads or `StartAfter`.
 */
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { DeleteObjectCommand, GetObjectCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import type { Listing, ObjectStore } from "../../archive/index.ts";
import { checkObjectBytes, checkPath } from "./limits.ts";
import { nullIfUnavailable, type S3Connection, unexpected } from "./s3-connection.ts";
import { hasVersioning, listObjects, listVersions } from "./s3-listing.ts";
import { fieldOf } from "./store-error.ts";
import { objectsBefore } from "./versions.ts";

const MIB = 2 ** 20;
const UPLOAD_MS_PER_MIB = { min: 1000, max: 16_000 };
/** Servers whose listings are known to continue after delete markers. */
const RELIABLE_SERVERS = /^(AmazonS3|MinIO)/;
/** How often to recheck versioning, which may be enabled or permitted at any time. */
const VERSIONING_CHECK_MS = 60_000;

export class S3Store implements ObjectStore {
  readonly #connection: S3Connection;
  /**
   * Socket buffers hide an upload's progress, so a slow link looks like a silent server. Uploads
   * get this much extra time, which grows after a timeout and shrinks after a fast upload.
   */
  #uploadMsPerMib = UPLOAD_MS_PER_MIB.min;
  #versions = { areListed: false, checkAtMs: 0 };

  constructor(connection: S3Connection) {
    this.#connection = connection;
  }

  async put(path: string, bytes: Uint8Array): Promise<void> {
    const { limits, location } = this.#connection;
    checkObjectBytes(bytes.length, limits);
    const command = new PutObjectCommand({
      ...addressOf(this.#connection, path),
      Body: bytes,
      ContentMD5: await md5(bytes),
      ServerSideEncryption: location.serverSideEncryption ?? undefined,
      SSEKMSKeyId: location.kmsKeyId ?? undefined,
    });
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
      const { ETag } = await this.#connection.send("PutObject", command, extraMs);
      if (ETag === undefined) throw unexpected("the response to an upload has no ETag");
      if (performance.now() - startedMs < extraMs / 4) this.#scaleUploadTime(1 / 2);
    } catch (error) {
      if (fieldOf(error, "code") === "ETIMEDOUT") this.#scaleUploadTime(2);
      throw error;
    }
  }

  get(path: string): Promise<Uint8Array | null> {
    return download(this.#connection, path);
  }

  /**
   * Lists a directory. Some servers cut a listing short at delete markers
   * (findings/seaweedfs-listing-ends-early.sh), so object versions may be listed instead. That is
   * done only without subdirectories, as a version listing names deleted directories too.
   */
  async list(directory: string): Promise<Listing> {
    const listing = await listObjects(this.#connection, directory);
    if (listing.directories.length > 0 || !(await this.#needsVersions())) return listing;
    const all = await listVersions(this.#connection, directory).catch(nullIfUnavailable);
    if (all === null) {
      this.#versions.areListed = false;
      return listing;
    }
    const objects = objectsBefore(all.versions, Number.POSITIVE_INFINITY);
    return {
      objects: objects.map(({ name, bytes }) => ({ name, bytes })),
      directories: all.directories,
    };
  }

  async delete(path: string): Promise<void> {
    const command = new DeleteObjectCommand(addressOf(this.#connection, path));
    await this.#connection.send("DeleteObject", command).catch(nullIfMissing);
  }

  async #needsVersions(): Promise<boolean> {
    if (RELIABLE_SERVERS.test(this.#connection.server)) return false;
    if (performance.now() >= this.#versions.checkAtMs) {
      const areListed = (await hasVersioning(this.#connection)) !== false;
      this.#versions = { areListed, checkAtMs: performance.now() + VERSIONING_CHECK_MS };
    }
    return this.#versions.areListed;
  }

  #scaleUploadTime(factor: number): void {
    const { min, max } = UPLOAD_MS_PER_MIB;
    this.#uploadMsPerMib = Math.min(max, Math.max(min, this.#uploadMsPerMib * factor));
  }
}

function addressOf({ location }: S3Connection, path: string): { Bucket: string; Key: string } {
  return { Bucket: location.bucket, Key: location.prefix + checkPath(path) };
}

/** Downloads an object. Returns null if it, or the requested version, doesn't exist. */
export async function download(
  connection: S3Connection,
  path: string,
  version?: string,
): Promise<Uint8Array | null> {
  const command = new GetObjectCommand({ ...addressOf(connection, path), VersionId: version });
  const action = version === undefined ? "GetObject" : "GetObjectVersion";
  const found = await connection.send(action, command).catch(nullIfMissing);
  if (found === null) return null;
  if (!(found.Body instanceof Readable)) throw unexpected("the response has no body");
  // The connection has already read the body into a single chunk.
  const [body = Buffer.alloc(0)] = await found.Body.toArray();
  return body;
}

/** Computes an MD5 hash. Yields to the event loop after each MiB, which takes about 2 ms. */
async function md5(bytes: Uint8Array): Promise<string> {
  const hash = createHash("md5");
  for (let at = 0; at < bytes.length; at += MIB) {
    if (at > 0) await setImmediate();
    hash.update(bytes.subarray(at, at + MIB));
  }
  return hash.digest("base64");
}

/** Returns null for a missing object. Other 404s, from a missing bucket or a proxy, throw. */
function nullIfMissing(error: unknown): null {
  if (["NoSuchKey", "NoSuchVersion"].includes(fieldOf(error, "name"))) return null;
  throw error;
}
