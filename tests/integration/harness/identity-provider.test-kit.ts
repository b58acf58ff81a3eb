/** A real OpenID provider, and a simulated user who signs in there as a browser would. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import type { Verb } from "@kvcluster/protocol";
import Provider from "oidc-provider";
import { listenOn } from "../../listen.test-kit.ts";
import type { TestCluster } from "./cluster.test-kit.ts";
import { type TestNode, trustedKey } from "./node.test-kit.ts";

export const CLIENT_ID = "kv";

export interface IdentityProvider extends AsyncDisposable {
  readonly issuer: string;
}

export interface ProviderOptions {
  /** How long an ID token is valid. */
  readonly tokenSeconds: number;
  /** The web console's address, if users sign in to the console. */
  readonly consoleAddress?: string;
}

/** The web console's OAuth client ID at the provider. */
export const CONSOLE_CLIENT_ID = "console";

export async function startProvider(options: ProviderOptions): Promise<IdentityProvider> {
  const { tokenSeconds, consoleAddress } = options;
  const server = createServer();
  const issuer = `http://127.0.0.1:${await listenOn(server)}`;
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: CLIENT_ID,
        token_endpoint_auth_method: "none",
        grant_types: ["urn:ietf:params:oauth:grant-type:device_code", "refresh_token"],
        response_types: [],
        redirect_uris: [],
      },
      ...(consoleAddress === undefined
        ? []
        : [
            {
              client_id: CONSOLE_CLIENT_ID,
              token_endpoint_auth_method: "none" as const,
              redirect_uris: [`${consoleAddress}/console`],
            },
          ]),
    ],
    clientBasedCORS: (_context, origin) => origin === consoleAddress,
    features: { deviceFlow: { enabled: true }, revocation: { enabled: true } },
    claims: { openid: ["sub"], email: ["email", "email_verified"], groups: ["groups"] },
    // Put the requested scopes' claims, such as the email address, into the ID token itself.
    conformIdTokenClaims: false,
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.com`, email_verified: true, groups: ["sre"] }),
    }),
    ttl: { IdToken: tokenSeconds },
  });
  server.on("request", provider.callback());
  return {
    issuer,
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

export interface Trust {
  readonly cluster: TestCluster;
  /** The verbs granted on all keys to `anna`, if her token has her group and a verified email. */
  readonly verbs: readonly Verb[];
  /** Extra settings for the provider's entry in the node's token keys. */
  readonly key?: { readonly consoleClientId?: string };
}

/** Restarts the only node of a cluster, so that it accepts the provider's tokens. */
export async function trustProvider(
  { issuer }: IdentityProvider,
  { cluster, verbs, key = {} }: Trust,
): Promise<TestNode> {
  const [node] = cluster.nodes;
  assert.ok(node);
  const policiesFile = join(cluster.directory, "policies.json");
  const match = { iss: issuer, sub: "anna", groups: "sre", email_verified: "true" };
  const policies = [{ name: "anna", match, grants: [{ prefix: "", verbs }] }];
  writeFileSync(policiesFile, JSON.stringify({ policies }));
  const audiences = [CLIENT_ID, CONSOLE_CLIENT_ID];
  const jwksUrl = `${issuer}/jwks`;
  const people = { name: "people", jwksUrl, issuer, audiences, grants: "policies", ...key };
  await node.terminate();
  node.start({ auth: { keys: [trustedKey(cluster.secrets.tokenSecret), people], policiesFile } });
  await cluster.isReady(node);
  return node;
}

const STEPS_MAX = 30;

function fieldsOf(page: string): URLSearchParams {
  return new URLSearchParams(
    [...page.matchAll(/<input[^>]*>/g)].flatMap(([input]) => {
      const [, name] = /name="([^"]*)"/.exec(input) ?? [];
      const [, value = ""] = /value="([^"]*)"/.exec(input) ?? [];
      return name === undefined ? [] : [[name, value]];
    }),
  );
}

/**
 * Signs in by following each redirect and filling in each form.
 * @returns the last page
 */
export async function signInAt(start: string, name: string): Promise<string> {
  const cookies = new Map<string, string>();
  let url = start;
  let body: URLSearchParams | null = null;
  for (let step = 0; step < STEPS_MAX; step += 1) {
    const cookie = [...cookies].map((pair) => pair.join("=")).join("; ");
    const method = body === null ? "GET" : "POST";
    const request: RequestInit = { method, body, headers: { cookie }, redirect: "manual" };
    const response: Response = await fetch(url, request);
    for (const set of response.headers.getSetCookie()) {
      const [, key = "", value = ""] = /^([^=]+)=([^;]*)/.exec(set) ?? [];
      cookies.set(key, value);
    }
    const page: string = await response.text();
    const location: string | null = response.headers.get("location");
    const [, action] = /<form[^>]*action="([^"]*)"/.exec(page) ?? [];
    if (location === null && action === undefined) return page;
    body = location === null ? fieldsOf(page) : null;
    if (body?.has("login") === true) body.set("login", name);
    url = new URL(location ?? action ?? "", url).href;
  }
  throw new Error(`still not signed in after ${STEPS_MAX} pages, at ${url}`);
}
