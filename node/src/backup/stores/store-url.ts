/** Parses the URL of an archive. Errors never quote it, because it may contain a secret. */
import { resolve } from "node:path";
import { parseTarget } from "@kvcluster/protocol";
import { ArchiveError } from "../../archive/index.ts";
import { isName } from "./limits.ts";

export interface S3Location {
  readonly type: "s3";
  readonly bucket: string;
  /** The prefix of all object names. It's empty, or ends with a slash. */
  readonly prefix: string;
  readonly endpoint: string | null;
  readonly region: string | null;
  readonly pathStyle: boolean | null;
  readonly credentialsDirectory: string | null;
  readonly caFile: string | null;
  readonly serverSideEncryption: (typeof ENCRYPTIONS)[number] | null;
  readonly kmsKeyId: string | null;
  /** If set, the bucket is read as it was just before this time. */
  readonly asOfMs: number | null;
}

export type StoreLocation = S3Location | { readonly type: "directory"; readonly path: string };

const PARAMETERS = [
  ...["endpoint", "region", "pathStyle", "credentialsDirectory", "caFile"],
  ...["serverSideEncryption", "kmsKeyId", "asOf"],
];
const ENCRYPTIONS = ["AES256", "aws:kms", "aws:kms:dsse"] as const;

function invalid(reason: string): ArchiveError {
  return new ArchiveError("ARCHIVE_URL_INVALID", `the archive's URL ${reason}`);
}

/**
 * Parses the URL of an archive.
 * @throws ArchiveError ARCHIVE_URL_INVALID
 */
export function parseStoreUrl(text: string): StoreLocation {
  const url = /^(s3:\/\/|file:\/\/\/)[^#]+$/.test(text) ? URL.parse(text) : null;
  if (url === null) throw invalid("must be s3://BUCKET/PREFIX or file:///DIRECTORY");
  if (url.protocol === "s3:") return parseS3(url);
  if (url.search !== "") throw invalid("takes no parameters for a directory");
  return { type: "directory", path: resolve("/", ...namesOf(url)) };
}

function namesOf({ pathname }: URL): string[] {
  let names: string[];
  try {
    names = pathname.split("/").filter(Boolean).map(decodeURIComponent);
  } catch {
    throw invalid("has an invalid escape in its path: write % as %25");
  }
  if (!names.every(isName)) throw invalid("has an invalid character in its path");
  return names;
}

function rejectCredentials({ username, password }: URL): void {
  if (username === "" && password === "") return;
  throw invalid("must not contain credentials: use credentialsDirectory or the AWS_* variables");
}

function parseS3(url: URL): S3Location {
  rejectCredentials(url);
  if (!/^[a-z0-9][\w.-]{0,254}$/i.test(url.host)) {
    throw invalid("must begin with a bucket's name: a server's address goes in ?endpoint=");
  }
  const query = url.searchParams;
  for (const [name, value] of query) {
    if (!PARAMETERS.includes(name)) {
      throw invalid(`has an unknown parameter: it takes ${PARAMETERS.join(", ")}`);
    }
    if (value === "" || query.getAll(name).length > 1) throw invalid(`needs one value for ${name}`);
  }
  const [endpoint, region, style] = [
    query.get("endpoint"),
    query.get("region"),
    query.get("pathStyle"),
  ];
  if (endpoint !== null) checkEndpoint(URL.parse(endpoint));
  if (region !== null && !/^[\w-]{1,63}$/.test(region)) throw invalid("has an invalid region");
  if (![null, "true", "false"].includes(style)) throw invalid("needs true or false for pathStyle");
  return {
    type: "s3",
    bucket: url.host,
    prefix: [...namesOf(url), ""].join("/"),
    endpoint,
    region,
    pathStyle: style === null ? null : style === "true",
    credentialsDirectory: query.get("credentialsDirectory"),
    caFile: query.get("caFile"),
    ...parseEncryption(query),
    asOfMs: parseAsOf(query.get("asOf")),
  };
}

function parseEncryption(
  query: URLSearchParams,
): Pick<S3Location, "serverSideEncryption" | "kmsKeyId"> {
  const [given, kmsKeyId] = [query.get("serverSideEncryption"), query.get("kmsKeyId")];
  const serverSideEncryption = ENCRYPTIONS.find((one) => one === given) ?? null;
  if (serverSideEncryption !== given)
    throw invalid(`needs one of ${ENCRYPTIONS.join(", ")} for serverSideEncryption`);
  if (kmsKeyId !== null && !given?.startsWith("aws:kms"))
    throw invalid("needs serverSideEncryption=aws:kms with a kmsKeyId");
  if (kmsKeyId !== null && !/^[!-~]+$/.test(kmsKeyId)) throw invalid("has an invalid kmsKeyId");
  return { serverSideEncryption, kmsKeyId };
}

function parseAsOf(text: string | null): number | null {
  if (text === null) return null;
  // URL decoding turns the plus sign of a UTC offset into a space, so restore it.
  const target = parseTarget(text.replace(/ (?=\d\d:\d\d$)/, "+"), 0);
  // Require an absolute time. A relative one would differ between a restore's processes.
  if (target?.type === "time" && text.includes(":")) return target.timeMs;
  throw invalid("needs a time such as 2026-03-01T12:00:00Z for asOf");
}

/**
 * Rejects a URL with `asOf`, a bucket's past state.
 * @throws ArchiveError ARCHIVE_URL_INVALID
 */
export function assertPresent(url: string): void {
  const location = parseStoreUrl(url);
  if (location.type === "s3" && location.asOfMs !== null)
    throw invalid("can have asOf only for reading and restoring, not to archive or to follow");
}

function checkEndpoint(url: URL | null): void {
  if (url === null || !/^https?:$/.test(url.protocol) || url.search + url.hash !== "") {
    throw invalid("needs an endpoint such as https://HOST:PORT");
  }
  rejectCredentials(url);
}
