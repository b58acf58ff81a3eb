/** Runs kube-apiserver as a process, on any store that serves etcd's API with TLS. */
import { type ChildProcess, spawn } from "node:child_process";
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { dirname, join } from "node:path";
import { waitFor } from "./running-system.ts";

const START_MS = 180_000;

/** Policies that give kube-apiserver full access. Its certificate's common name is 127.0.0.1. */
export const apiServerPolicies: string = JSON.stringify({
  policies: [
    {
      name: "kubernetes",
      match: { iss: "client-certificate", sub: "127.0.0.1" },
      grants: [{ prefix: "", verbs: ["read", "write", "admin"] }],
    },
  ],
});

export interface ApiServerOptions {
  readonly endpoints: readonly string[];
  readonly storeCaFile: string;
  /** The API server's server and client certificate. Its config files are written beside it. */
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  /** The directories to search for kube-apiserver. The default is PATH. */
  readonly path?: string;
  /** Flags to add or replace, without their dashes. */
  readonly flags?: Readonly<Record<string, string>>;
}

interface Response {
  readonly status: number;
  readonly body: string;
}

export class ApiServer implements Disposable {
  readonly token: string = randomBytes(16).toString("hex");
  readonly url: string;
  readonly #ca: Buffer;
  readonly #logFile: string;
  readonly #child: ChildProcess;

  private constructor(options: ApiServerOptions, port: number) {
    const { endpoints, certFile, keyFile, path = process.env["PATH"] } = options;
    const add = (name: string, text: string): string => {
      const file = join(dirname(certFile), `${port}-${name}`);
      writeFileSync(file, text, { mode: 0o600 });
      return file;
    };
    this.url = `https://127.0.0.1:${port}`;
    this.#ca = readFileSync(options.caFile);
    this.#logFile = add("kube-apiserver.log", "");
    const accounts = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
    const key = add("accounts.pem", `${accounts.export({ type: "sec1", format: "pem" })}`);
    const tokens = add("tokens.csv", `${this.token},admin,1,system:masters\n`);
    const flags = {
      "etcd-servers": endpoints.map((endpoint) => `https://${endpoint}`).join(","),
      "etcd-cafile": options.storeCaFile,
      "etcd-certfile": certFile,
      "etcd-keyfile": keyFile,
      "secure-port": port,
      "bind-address": "127.0.0.1",
      "tls-cert-file": certFile,
      "tls-private-key-file": keyFile,
      "token-auth-file": tokens,
      "service-account-issuer": "https://tests",
      "service-account-key-file": key,
      "service-account-signing-key-file": key,
      "service-cluster-ip-range": "10.0.0.0/24",
      "endpoint-reconciler-type": "none",
      ...options.flags,
    };
    const log = openSync(this.#logFile, "a");
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    this.#child = spawn("kube-apiserver", args, {
      env: { PATH: path },
      stdio: ["ignore", log, log],
    });
    closeSync(log);
  }

  /** Starts kube-apiserver, and waits until it's ready and has created its namespaces. */
  static async start(options: ApiServerOptions, port: number): Promise<ApiServer> {
    const server = new ApiServer(options, port);
    const namespaces = ["default", "kube-public"].map((name) => `/api/v1/namespaces/${name}`);
    try {
      await once(server.#child, "spawn");
      for (const path of ["/readyz", ...namespaces]) {
        await waitFor(path, START_MS, () =>
          server.ask("GET", path).then(
            ({ status }) => status === 200,
            () => false,
          ),
        );
      }
      return server;
    } catch (cause) {
      server[Symbol.dispose]();
      throw new Error(`the API server didn't start:\n${server.log()}`, { cause });
    }
  }

  [Symbol.dispose](): void {
    this.#child.kill("SIGKILL");
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  log(): string {
    return readFileSync(this.#logFile, "utf8").split("\n").slice(-20).join("\n");
  }

  ask(method: string, path: string, document?: object): Promise<Response> {
    return new Promise((resolve, reject) => {
      const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
      const headers = {
        authorization: `Bearer ${this.token}`,
        ...(document === undefined ? {} : { "content-type": type }),
      };
      const asked = request(this.url + path, { method, headers, ca: this.#ca, timeout: 60_000 });
      asked.once("error", reject);
      asked.once("response", (response) => {
        let body = "";
        response.setEncoding("utf8").on("data", (text) => (body += text));
        response.once("end", () => resolve({ status: response.statusCode ?? 0, body }));
      });
      asked.end(document === undefined ? undefined : JSON.stringify(document));
    });
  }
}
