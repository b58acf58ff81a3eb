/** The options of the S3 client, and the mounted files that they depend on. */
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import type { S3ClientConfig } from "@aws-sdk/client-s3";
import { ArchiveError } from "../../archive/index.ts";
import type { StoreLimits } from "./limits.ts";
import { fieldOf } from "./store-error.ts";
import type { S3Location } from "./store-url.ts";

/** Idle timeout of a socket. It's shorter than those of servers and NAT gateways. */
const IDLE_SOCKET_MS = 8000;

export interface S3Files {
  readonly ca?: string;
  readonly credentials?: { accessKeyId: string; secretAccessKey: string; sessionToken?: string };
  /** The AWS SDK's config files. Only the SDK parses them, but a change needs a new client. */
  readonly shared?: readonly string[];
}

function readText(path: string, isOptional = false): string {
  let text: string;
  try {
    text = readFileSync(path, "utf8").trim();
  } catch (cause) {
    const code = fieldOf(cause, "code");
    if (isOptional && code === "ENOENT") return "";
    throw new ArchiveError(code, `can't read ${path}`, { cause });
  }
  if (text === "" && !isOptional) throw new ArchiveError("ENODATA", `${path} is empty`);
  return text;
}

function readSharedFiles(): readonly string[] {
  const { AWS_SHARED_CREDENTIALS_FILE, AWS_CONFIG_FILE } = process.env;
  return [
    AWS_SHARED_CREDENTIALS_FILE || "~/.aws/credentials",
    AWS_CONFIG_FILE || "~/.aws/config",
  ].map((path) => {
    try {
      return readFileSync(path.startsWith("~/") ? join(homedir(), path.slice(2)) : path, "utf8");
    } catch {
      // Treat an unreadable file as empty, as the AWS SDK does.
      return "";
    }
  });
}

/** Returns the proxy variables. As in curl and Go, a proxy without a scheme uses `http:`. */
function proxyVariables(): Record<string, string> {
  const read = (name: string): string =>
    (process.env[name.toLowerCase()] || process.env[name] || "").trim();
  const proxies = ["HTTP_PROXY", "HTTPS_PROXY"].filter(read).map((name) => {
    const url = read(name).includes("://") ? read(name) : `http://${read(name)}`;
    if (/^https?:$/.test(URL.parse(url)?.protocol ?? "")) return [name, url];
    throw new ArchiveError("BACKUP_SETTING_INVALID", `${name} must be like http://HOST:PORT`);
  });
  // In NO_PROXY, Node matches a bare domain exactly, but other programs also match subdomains.
  const direct = read("NO_PROXY")
    .split(/[\s,]+/)
    .flatMap((host) => (/^[a-z]/i.test(host) ? [host, `.${host}`] : [host]));
  return { ...Object.fromEntries(proxies), NO_PROXY: direct.join() };
}

export function readS3Files({ caFile, credentialsDirectory: directory }: S3Location): S3Files {
  const trust = caFile === null ? {} : { ca: readText(caFile) };
  if (directory === null) return { ...trust, shared: readSharedFiles() };
  const sessionToken = readText(join(directory, "AWS_SESSION_TOKEN"), true);
  const credentials = {
    accessKeyId: readText(join(directory, "AWS_ACCESS_KEY_ID")),
    secretAccessKey: readText(join(directory, "AWS_SECRET_ACCESS_KEY")),
    ...(sessionToken !== "" && { sessionToken }),
  };
  return { ...trust, credentials };
}

export function s3Config(
  { endpoint, region, pathStyle }: S3Location,
  { ca, credentials }: S3Files,
  { idleMsMax, requestMsMax }: StoreLimits,
): S3ClientConfig & { readonly clientConfig: S3ClientConfig; readonly ignoreCache: boolean } {
  const { AWS_REGION, AWS_DEFAULT_REGION, AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL } = process.env;
  const knownRegion = region || AWS_REGION || AWS_DEFAULT_REGION;
  const proxyEnv = proxyVariables();
  const agent = { keepAlive: true, timeout: IDLE_SOCKET_MS, proxyEnv };
  return {
    ...(endpoint !== null && { endpoint }),
    ...(credentials !== undefined && { credentials }),
    // Without `ignoreCache`, the SDK reads its config files only once per process.
    ignoreCache: true,
    region: knownRegion || "us-east-1",
    followRegionRedirects: !knownRegion,
    forcePathStyle: pathStyle ?? Boolean(endpoint || AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL),
    // Servers disagree about the newer checksums, but all of them check Content-MD5.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    expectContinueHeader: false,
    maxAttempts: 3,
    retryMode: "standard",
    requestHandler: { httpAgent: agent, httpsAgent: { ...agent, ca }, socketTimeout: requestMsMax },
    // Timeouts for STS. All calls share one credential lookup, which no signal can abort.
    clientConfig: {
      requestHandler: {
        connectionTimeout: idleMsMax / 2,
        socketTimeout: idleMsMax / 2,
        httpAgent: { proxyEnv },
        httpsAgent: { proxyEnv, ...(ca !== undefined && { ca: [ca, ...rootCertificates] }) },
      },
    },
  };
}
