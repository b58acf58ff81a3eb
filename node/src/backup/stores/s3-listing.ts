/** Lists a directory of a bucket, page by page: its objects, or all of their versions. */
import {
  GetBucketVersioningCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
} from "@aws-sdk/client-s3";
import type { Listing } from "../../archive/index.ts";
import { checkNameCount, checkPath, isName } from "./limits.ts";
import { nullIfUnavailable, type S3Connection, unexpected } from "./s3-connection.ts";
import type { ObjectVersion, VersionListing } from "./versions.ts";

/** Names per page. Kept small, because the SDK blocks the event loop while it parses a page. */
const PAGE_NAMES = 500;

/** The paging logic that object listings and version listings share. */
class Pages {
  readonly input: { Bucket: string; Prefix: string; Delimiter: string; MaxKeys: number };
  readonly directories = new Set<string>();
  readonly #connection: S3Connection;
  #count = 0;

  constructor(connection: S3Connection, directory: string) {
    const { bucket, prefix: root } = connection.location;
    const prefix = directory === "" ? root : `${root}${checkPath(directory)}/`;
    this.#connection = connection;
    this.input = { Bucket: bucket, Prefix: prefix, Delimiter: "/", MaxKeys: PAGE_NAMES };
  }

  nameOf(key = ""): string {
    const { Prefix } = this.input;
    return key.startsWith(Prefix) ? copy(key.slice(Prefix.length)) : "";
  }

  /**
   * Adds a page to the listing.
   * @returns whether another page follows
   */
  add(page: {
    readonly IsTruncated?: boolean | undefined;
    readonly CommonPrefixes?: readonly { readonly Prefix?: string | undefined }[] | undefined;
  }): boolean {
    // A bogus response must not look like an empty archive, or a cluster would start blank.
    if (page.IsTruncated === undefined) throw unexpected("the response isn't a listing");
    for (const { Prefix } of page.CommonPrefixes ?? []) {
      const name = this.nameOf(Prefix).replace(/\/$/, "");
      if (isName(name)) this.directories.add(name);
    }
    return page.IsTruncated;
  }

  /** Enforces the listing's size limit. Empty pages count too, so that it always ends. */
  checkSize(names: number): void {
    const count = Math.max(names + this.directories.size, this.#count * PAGE_NAMES);
    checkNameCount(count, this.#connection.limits);
    this.#count += 1;
  }
}

/** Copies a string, because a substring would keep its page's whole XML in memory. */
function copy(text: string): string {
  return Buffer.from(text).toString();
}

export async function listObjects(connection: S3Connection, directory: string): Promise<Listing> {
  const pages = new Pages(connection, directory);
  const objects = new Map<string, { name: string; bytes: number }>();
  for (let token: string | undefined; ; ) {
    const command = new ListObjectsV2Command({ ...pages.input, ContinuationToken: token });
    const page = await connection.send("ListBucket", command);
    const hasMore = pages.add(page);
    for (const { Key, Size = 0 } of page.Contents ?? []) {
      const name = pages.nameOf(Key);
      if (isName(name)) objects.set(name, { name, bytes: Size });
    }
    pages.checkSize(objects.size);
    if (!hasMore) return { objects: [...objects.values()], directories: [...pages.directories] };
    if (!page.NextContinuationToken || page.NextContinuationToken === token)
      throw unexpected("a truncated listing has no new continuation token");
    token = page.NextContinuationToken;
  }
}

export async function listVersions(
  connection: S3Connection,
  directory: string,
): Promise<VersionListing> {
  const pages = new Pages(connection, directory);
  const versions: ObjectVersion[] = [];
  for (let markers = {}; ; ) {
    const command = new ListObjectVersionsCommand({ ...pages.input, ...markers });
    const page = await connection.send("ListBucketVersions", command);
    const hasMore = pages.add(page);
    for (const one of [
      ...(page.Versions ?? []).map((version) => ({ ...version, bytes: version.Size ?? 0 })),
      ...(page.DeleteMarkers ?? []).map((marker) => ({ ...marker, bytes: null })),
    ]) {
      const { Key, VersionId = "null", LastModified, IsLatest: isLatest = false, bytes } = one;
      if (LastModified === undefined) throw unexpected("a version has no time");
      const [name, timeMs] = [pages.nameOf(Key), LastModified.getTime()];
      if (isName(name)) versions.push({ name, id: copy(VersionId), timeMs, isLatest, bytes });
    }
    pages.checkSize(versions.length);
    if (!hasMore) return { versions, directories: [...pages.directories] };
    const { NextKeyMarker: KeyMarker, NextVersionIdMarker } = page;
    const next = { KeyMarker, VersionIdMarker: NextVersionIdMarker || undefined };
    if (!KeyMarker || JSON.stringify(next) === JSON.stringify(markers))
      throw unexpected("a truncated listing has no new marker");
    markers = next;
  }
}

/** Reports whether the bucket is or was versioned. Returns null if that is unknown. */
export async function hasVersioning(connection: S3Connection): Promise<boolean | null> {
  const command = new GetBucketVersioningCommand({ Bucket: connection.location.bucket });
  const found = await connection.send("GetBucketVersioning", command).catch(nullIfUnavailable);
  return found && Boolean(found.Status);
}
