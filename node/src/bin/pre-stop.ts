/**
 * The pod's preStop hook. Asks the node to transfer leadership and to fail its readiness check,
 * then gives load balancers time to notice. It reads the node's configuration. It always exits soon
 * and with code 0: a hook must never delay a pod's termination, and a node also transfers
 * leadership at SIGTERM.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type IncomingMessage, request as requestPlainly } from "node:http";
import { request as requestSecurely } from "node:https";
import { text } from "node:stream/consumers";
import { mintOwnToken } from "../auth/index.ts";
import { type Config, loadConfig } from "../config/index.ts";
import { listenAddress } from "../server/listen-address.ts";

/** Time limit for the whole hook. */
const TOTAL_MS_MAX = 12_000;
/** Time limit for the drain request. A leadership transfer takes a few round trips. */
const DRAIN_MS_MAX = 5000;
/**
 * How long to wait until no Kubernetes node sends new connections to this pod. The node keeps
 * serving meanwhile, but would reject them after SIGTERM.
 */
const NOTICE_MS = 5000;

function print(words: string): void {
  process.stderr.write(`pre-stop: ${words}\n`);
}

/** Returns the URL of the node that runs in this pod. */
function ownUrl({ listen, tls }: Config): string {
  const scheme = tls.certificateFile === "" ? "http" : "https";
  const { host, port } = listenAddress(listen.http);
  // A wildcard listener accepts this address, which even a pod without IPv4 has.
  if (/^[0:.]+$/.test(host)) return `${scheme}://127.0.0.1:${port}`;
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

async function drain(config: Config): Promise<void> {
  const url = `${ownUrl(config)}/v1/cluster/drain`;
  const token = await mintOwnToken(config.auth, "pre-stop");
  const startedMs = performance.now();
  const options = {
    method: "POST",
    headers: { authorization: `Bearer ${token}` },
    signal: AbortSignal.timeout(DRAIN_MS_MAX),
    // Skip verification: the connection is local, and a node must be drained even if its
    // certificate has expired or names another host.
    rejectUnauthorized: false,
  };
  const request = url.startsWith("https:") ? requestSecurely : requestPlainly;
  const asked = request(url, options).end();
  const [response]: IncomingMessage[] = await once(asked, "response");
  if (response === undefined) throw new Error("a response has a message");
  const said = (await text(response)).slice(0, 500);
  const afterMs = Math.round(performance.now() - startedMs);
  print(`POST ${url}: ${response.statusCode} after ${afterMs} ms: ${said}`);
}

/** Describes an error with its `cause`, which is the only place that mentions a timeout. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error.cause instanceof Error ? `: ${error.cause.message}` : "";
  return `${error.message}${cause}`;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

async function main(): Promise<void> {
  try {
    const config = loadConfig({
      argv: process.argv.slice(2),
      env: process.env,
      readFile: (path) => readFileSync(path, "utf8"),
    });
    await drain(config);
    await pause(NOTICE_MS);
  } catch (error) {
    print(`couldn't drain the node: ${describe(error)}`);
    // Even if the drain failed, wait for load balancers to notice that the pod is terminating.
    await pause(NOTICE_MS - performance.now());
  }
}

setTimeout(() => {
  print(`gave up after ${TOTAL_MS_MAX} ms`);
  process.exit(0);
}, TOTAL_MS_MAX).unref();
await main();
process.exit(0);
