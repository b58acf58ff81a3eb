/**
 * Serves the web console's files. They contain no cluster data and need no token: the page calls
 * the API with its user's token.
 *
 * The files are kept in memory and shared by all responses. `@fastify/static` would hold a file
 * descriptor and its buffers for each unauthenticated request whose response isn't read.
 */
import { readdir, readFile } from "node:fs/promises";
import { extname, join } from "node:path";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import type { SignInIssuer } from "@kvcluster/protocol";
import Type from "typebox";
import { ApiError } from "../../../service/index.ts";
import { CONSOLE_PATH } from "../request/target.ts";
import {
  type Call,
  content,
  jsonResponse,
  noContent,
  type Response,
  type Route,
  route,
} from "../route.ts";

/** Where `scripts/console-bundle.ts` puts the files: beside a node's bundles or its sources. */
const directory = join(
  import.meta.dirname,
  import.meta.dirname.endsWith("routes") ? "../../../../.." : "../..",
  "console/dist/files",
);

const mediaTypes: Readonly<Record<string, string>> = {
  ".css": "text/css; charset=utf-8",
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".svg": "image/svg+xml",
};

/**
 * Builds the console's security policy. The page may run only its own files, and connect only to
 * its node and to the sign-in issuers.
 */
function contentSecurityPolicy(issuers: readonly SignInIssuer[]): string {
  return [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    ["connect-src 'self'", ...issuers.map(({ issuer }) => new URL(issuer).origin)].join(" "),
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; ");
}

const securityHeaders = [
  "x-content-type-options",
  "nosniff",
  "referrer-policy",
  "no-referrer",
  "cross-origin-opener-policy",
  "same-origin",
  "vary",
  "accept-encoding",
] as const;

interface StoredFile {
  readonly compressed: Buffer;
  readonly plain: Buffer;
}

/** The console's files by name. */
type Files = ReadonlyMap<string, StoredFile>;

const decompress = promisify(gunzip);

/** Loads a file, and decompresses it only once, as anonymous clients can request it at any rate. */
async function readStored(name: string): Promise<StoredFile> {
  const compressed = await readFile(join(directory, name));
  return { compressed, plain: await decompress(compressed) };
}

async function readFiles(): Promise<Files> {
  try {
    const names = await readdir(directory);
    const read = async (name: string) => [name, await readStored(name)] as const;
    return new Map(await Promise.all(names.map(read)));
  } catch (cause) {
    // Let the next request try again, since the process may only have lacked file descriptors.
    files = null;
    const why = "this node was built without the console: run `make build` and restart it";
    throw new ApiError("NOT_FOUND", why, { cause });
  }
}

/** A cache of the console's files, which are small and never change while a node runs. */
let files: Promise<Files> | null = null;

/**
 * Picks the file for a path. Every path outside `files/` gets the page, which does its own routing.
 * A missing file gets a 404, or the browser would try to run the page as a script.
 */
function choose(known: Files, path: string): readonly [string, StoredFile] {
  const name = path.startsWith("files/") ? path.slice("files/".length) : "index.html";
  const file = known.get(name);
  if (file === undefined) throw new ApiError("NOT_FOUND", `the console has no file ${path}`);
  return [name, file];
}

/** The name of the file that lists the sign-in issuers for the console. */
const ISSUERS_NAME = "issuers.json";

async function respondToFile({ key, headers, service }: Call): Promise<Response> {
  const { issuers } = service.facts;
  if (key === ISSUERS_NAME) return jsonResponse(issuers, 200, securityHeaders);
  files ??= readFiles();
  const [name, file] = choose(await files, key ?? "");
  const takesGzip = /\bgzip\b/.test(String(headers["accept-encoding"] ?? ""));
  const isPage = name === "index.html";
  return {
    type: "plain",
    status: 200,
    headers: [
      "content-type",
      mediaTypes[extname(name)] ?? "application/octet-stream",
      "cache-control",
      // All files but the page can be cached forever, as their names change with their content.
      isPage ? "no-cache" : "public, max-age=31536000, immutable",
      ...(takesGzip ? ["content-encoding", "gzip"] : []),
      "content-security-policy",
      contentSecurityPolicy(issuers),
      ...securityHeaders,
    ],
    body: takesGzip ? file.compressed : file.plain,
  };
}

export const consoleRoutes: readonly Route[] = [
  route({
    method: "GET",
    url: CONSOLE_PATH,
    kind: "admin",
    access: "public",
    mutates: false,
    schema: {
      summary: "Get the web console, at this path and every path below it",
      response: { 200: content("text/html", "OK", Type.String()) },
    },
    handler: respondToFile,
  }),
  route({
    method: "GET",
    url: "/",
    kind: "admin",
    access: "public",
    mutates: false,
    schema: {
      summary: "Redirect to the web console",
      response: { 302: noContent("Found") },
      responseHeaders: ["Location"],
    },
    handler: async () => ({
      type: "plain",
      status: 302,
      headers: ["location", CONSOLE_PATH],
      body: "",
    }),
  }),
];
