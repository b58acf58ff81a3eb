import { randomBytes } from "node:crypto";
import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { type Grant, NAMESPACE_CLAIM, type Problem } from "@kvcluster/protocol";
import type { InjectOptions, LightMyRequestResponse } from "fastify";
import { pino } from "pino";
import { createHttpServer } from "../../../src/api/http/create.ts";
import type { ApiServer, ServerOptions } from "../../../src/api/http/http-server.ts";
import { openAuditLog } from "../../../src/auth/audit/open-audit.ts";
import { type Auth, openAuth } from "../../../src/auth/index.ts";
import { type Config, loadConfig, tuningRules } from "../../../src/config/index.ts";
import { realRuntime } from "../../../src/runtime/index.ts";
import { Service } from "../../../src/service/index.ts";
import type { CertificateSource } from "../../../src/tls/index.ts";
import { AUDIENCE, ISSUER, makeDirectory, signToken } from "../../auth/auth.ts";
import { noHistory } from "../../service/history.ts";
import { MemoryNode } from "../../service/memory-node.ts";
import { ScriptedPeers } from "../../service/peer-queries.ts";
import { makeSealer } from "../../service/sealer.ts";

export interface TestApi extends AsyncDisposable {
  readonly server: ApiServer;
  /** The dependencies that the server was built from. */
  readonly setup: ServerOptions;
  readonly serviceOptions: ConstructorParameters<typeof Service>[0];
  readonly node: MemoryNode;
  readonly peers: ScriptedPeers;
  readonly config: Config;
  readonly auth: Auth;
  /** Lines that were logged, as JSON. */
  readonly logged: string[];
  /** The result codes of the finished requests. */
  readonly finished: string[];
  /** Returns an Authorization header with these grants, or with all permissions by default. */
  bearer(grants?: readonly Grant[], subject?: string, namespace?: string): string;
  /** Sends a request with an all-permissions token, unless `headers.authorization` is given. */
  send(options: InjectOptions): Promise<LightMyRequestResponse>;
}

const everything: readonly Grant[] = [{ prefix: "", verbs: ["read", "write", "admin"] }];

export function testConfig(secretFile: string, flags: readonly string[]): Config {
  const pairs = flags.map((flag) => flag.slice(2).split("="));
  const tuned = pairs.filter(([path = ""]) => tuningRules.has(path));
  const key = { name: "test", algorithm: "HS256", file: secretFile, grants: "trusted" };
  const keys = JSON.stringify([{ ...key, issuer: ISSUER, audiences: [AUDIENCE] }]);
  return loadConfig({
    tuning: Object.fromEntries(tuned.map(([path, value]) => [path, Number(value)])),
    argv: [
      "--name=node-1",
      "--dataDir=/nowhere",
      "--keyRingFile=/nowhere",
      "--peers.secretFile=/nowhere",
      ...(pairs.some(([path]) => path === "auth.keys") ? [] : [`--auth.keys=${keys}`]),
      ...flags.filter((_, i) => !tuningRules.has(pairs[i]?.[0] ?? "")),
    ],
    env: {},
    readFile: () => "",
  });
}

function makeLogger(lines: string[]): ReturnType<typeof pino> {
  const sink = new PassThrough();
  sink.on("data", (chunk: Buffer) => lines.push(chunk.toString("utf8")));
  return pino({ level: "debug" }, sink);
}

/**
 * Creates an HTTP API server that isn't listening yet.
 * @param flags settings or tuning values, such as `--limits.keyBytesMax=8`
 */
export function makeApi(...flags: readonly string[]): Promise<TestApi> {
  return makeApiWith(flags, null);
}

/**
 * Creates an HTTP API server.
 * @param certificate null for plain HTTP
 */
export async function makeApiWith(
  flags: readonly string[],
  certificate: CertificateSource | null,
  node: MemoryNode = new MemoryNode(),
): Promise<TestApi> {
  const directory = makeDirectory();
  const secret = Buffer.from(randomBytes(32).toString("hex"));
  const config = testConfig(directory.write("secret", secret), flags);
  const logged: string[] = [];
  const logger = makeLogger(logged);
  const auth = await openAuth({
    config: config.auth,
    peers: { secretFile: directory.write("peer-secret", secret), ownName: node.name },
    log: logger,
    nowMs: () => Date.now(),
  });
  const audit = await openAuditLog(config.audit, {
    node: node.name,
    log: logger,
    freeBytesMin: () => 0,
    writeStdout: async (lines) => void logged.push(Buffer.from(lines).toString()),
  });
  const finished: string[] = [];
  const peers = new ScriptedPeers();
  const serviceOptions = {
    runtime: realRuntime,
    peers,
    history: noHistory,
    usage: node.memory,
    node,
    authorizer: auth.authorizer,
    sealer: makeSealer(),
    version: "0.0.0-test",
    config,
    log: logger,
    audit,
  };
  const service = new Service(serviceOptions);
  const server = createHttpServer({
    service,
    config,
    metrics: { finished: (_method, _route, { code }) => finished.push(code) },
    logger,
    certificate,
  });
  const bearer = (
    grants: readonly Grant[] = everything,
    sub = "test",
    namespace?: string,
  ): string => {
    const seconds = Math.floor(Date.now() / 1000);
    const claims = { iss: ISSUER, aud: AUDIENCE, sub, exp: seconds + 600, kv: grants };
    return `Bearer ${signToken({ algorithm: "HS256", secret }, { ...claims, [NAMESPACE_CLAIM]: namespace })}`;
  };
  const everyone = bearer();
  return {
    server,
    setup: server.options,
    serviceOptions,
    node,
    peers,
    config,
    auth,
    logged,
    finished,
    bearer,
    send: (options) =>
      server.app.inject({ ...options, headers: { authorization: everyone, ...options.headers } }),
    [Symbol.asyncDispose]: async () => {
      await server.close();
      await audit?.close();
      auth.close();
      directory[Symbol.dispose]();
    },
  };
}

/** Runs the event loop until the condition holds. */
export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await setImmediate();
}

/** Returns the error body (problem details) of an HTTP response. */
export function problemOf(response: LightMyRequestResponse): Problem {
  const type = response.headers["content-type"];
  if (type !== "application/problem+json") {
    throw new Error(`${response.statusCode} ${type}: ${response.body}`);
  }
  return response.json();
}
