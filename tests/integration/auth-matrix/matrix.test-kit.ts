/**
 * Runs the real server, with real token checks, over an in-memory state machine. It records every
 * route that fastify registers, and sends each a request that only access control could reject.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Grant, Verb } from "@kvcluster/protocol";
import type { FastifyInstance, InjectOptions, LightMyRequestResponse } from "fastify";
import { pino } from "pino";
import { createHttpServer } from "../../../node/src/api/http/create.ts";
import type { ApiServer } from "../../../node/src/api/http/http-server.ts";
import { openAuth } from "../../../node/src/auth/index.ts";
import { type Config, loadConfig } from "../../../node/src/config/index.ts";
import { realRuntime } from "../../../node/src/runtime/index.ts";
import { takeProfile } from "../../../node/src/server/profiler.ts";
import { Service } from "../../../node/src/service/index.ts";
import {
  AUDIENCE,
  ISSUER,
  keySetText,
  makeAuthConfig,
  makeDirectory,
  makeKeyConfig,
  makeKeyPair,
  makeKeySetConfig,
  makeSecret,
  type Signer,
  signToken,
  type TestDirectory,
  type TestKeyPair,
} from "../../../node/testing/auth/auth.ts";
import { noHistory } from "../../../node/testing/service/history.ts";
import { MemoryNode } from "../../../node/testing/service/memory-node.ts";
import { makeSealer } from "../../../node/testing/service/sealer.ts";

/** An issuer whose tokens can't carry their own permissions, so only policies grant them access. */
export const FOREIGN_ISSUER = "https://foreign.test";
/** Issuer of a Kubernetes cluster, whose keys come as a key set. */
export const KUBERNETES_ISSUER = "https://kubernetes.default.svc";
/** The token audience: the store's `NAMESPACE/NAME`, as the operator configures it. */
export const KUBERNETES_AUDIENCE = "data/store";

export interface RegisteredRoute {
  readonly method: string;
  /** The route's URL pattern, as it is registered with fastify. */
  readonly url: string;
}

/** The issuers' signing keys. They're generated once, because RSA keys are slow to generate. */
export const signers: {
  readonly secret: ReturnType<typeof makeSecret>;
  readonly rsa: TestKeyPair;
  readonly ecdsa: TestKeyPair;
  readonly eddsa: TestKeyPair;
  readonly stranger: ReturnType<typeof makeSecret>;
  readonly rsaStranger: TestKeyPair;
  /** The Kubernetes signing key that is in the key set with the kid `current`. */
  readonly kubernetes: TestKeyPair;
  /** A second Kubernetes token signing key, which has the key ID "next" in the key set. */
  readonly kubernetesNext: TestKeyPair;
  /** A former Kubernetes signing key, which is no longer in the key set. */
  readonly kubernetesOld: TestKeyPair;
} = {
  secret: makeSecret(),
  rsa: makeKeyPair("RS256"),
  ecdsa: makeKeyPair("ES256"),
  eddsa: makeKeyPair("EdDSA"),
  stranger: makeSecret(),
  rsaStranger: makeKeyPair("RS256"),
  kubernetes: makeKeyPair("RS256"),
  kubernetesNext: makeKeyPair("RS256"),
  kubernetesOld: makeKeyPair("RS256"),
};

/** The Kubernetes key set, as the API server publishes it at /openid/v1/jwks. */
export const kubernetesKeySet: string = keySetText(
  { use: "sig", alg: "RS256", kid: "current", ...signers.kubernetes.publicJwk },
  { use: "sig", alg: "RS256", kid: "next", ...signers.kubernetesNext.publicJwk },
);

export interface Matrix extends AsyncDisposable {
  readonly server: ApiServer;
  readonly node: MemoryNode;
  /** Every route that was registered with fastify, by any code. */
  readonly routes: readonly RegisteredRoute[];
  readonly logged: string[];
  send(options: InjectOptions, token: string | null): Promise<LightMyRequestResponse>;
}

function loadTestConfig(directory: TestDirectory): Config {
  const config = loadConfig({
    argv: [
      "--name=node-1",
      "--dataDir=/nowhere",
      "--keyRingFile=/nowhere",
      "--peers.secretFile=/nowhere",
      `--auth.keys=${JSON.stringify([makeKeyConfig({ file: directory.write("secret", "") })])}`,
    ],
    env: {},
    readFile: () => "",
  });
  const foreign = { issuer: FOREIGN_ISSUER, grants: "policies" } as const;
  const { secret, rsa, ecdsa, eddsa } = signers;
  const pem = (name: string, text: string): string => directory.write(`${name}.pem`, text, 0o644);
  const keys = [
    makeKeyConfig({ name: "hs", file: directory.write("secret", secret.secret) }),
    makeKeyConfig({ name: "rs", algorithm: "RS256", file: pem("rs", rsa.publicPem), ...foreign }),
    makeKeyConfig({ name: "es", algorithm: "ES256", file: pem("es", ecdsa.publicPem) }),
    makeKeyConfig({ name: "ed", algorithm: "EdDSA", file: pem("ed", eddsa.publicPem) }),
    makeKeySetConfig({
      name: "kubernetes",
      jwksFile: directory.write("jwks.json", kubernetesKeySet, 0o644),
      issuer: KUBERNETES_ISSUER,
      audiences: [KUBERNETES_AUDIENCE],
    }),
  ];
  const policies = JSON.stringify({ policies: testPolicies });
  return { ...config, auth: makeAuthConfig(keys, directory.write("policies.yaml", policies)) };
}

const testPolicies = [
  {
    name: "shop",
    match: { iss: FOREIGN_ISSUER, sub: "system:serviceaccount:shop:*" },
    grants: [{ prefix: "app/", verbs: ["read", "write"] }],
  },
  {
    name: "one-account",
    match: { iss: KUBERNETES_ISSUER, sub: "system:serviceaccount:shop:web" },
    grants: [{ prefix: "shop/", verbs: ["read", "write"] }],
  },
  {
    name: "whole-namespace",
    match: { iss: KUBERNETES_ISSUER, "kubernetes.io.namespace": "shop" },
    grants: [{ prefix: "config/", verbs: ["read"] }],
  },
];

/** Hooks into fastify itself to record every route, whichever code registers it. */
function watchRoutes(routes: RegisteredRoute[]): () => void {
  const onFastify = (message: unknown): void => {
    const { fastify } = message as { fastify: FastifyInstance };
    fastify.addHook("onRoute", ({ method, url }) => {
      for (const one of [method].flat()) routes.push({ method: one, url });
    });
  };
  subscribe("fastify.initialization", onFastify);
  return () => unsubscribe("fastify.initialization", onFastify);
}

export async function makeMatrix(): Promise<Matrix> {
  const directory = makeDirectory();
  const config = loadTestConfig(directory);
  const logged: string[] = [];
  const logger = pino({ level: "debug" }, { write: (line: string) => logged.push(line) });
  const node = new MemoryNode();
  const { auth: authConfig } = config;
  const auth = await openAuth({ config: authConfig, log: logger, nowMs: Date.now });
  const routes: RegisteredRoute[] = [];
  const stopWatching = watchRoutes(routes);
  const service = new Service({
    probe: { resources: () => undefined as never, profile: () => takeProfile(1) },
    runtime: realRuntime,
    history: noHistory,
    node,
    authorizer: auth.authorizer,
    sealer: makeSealer(),
    version: "0.0.0-test",
    config,
    log: logger,
  });
  const server = createHttpServer({
    service,
    config,
    metrics: { finished: () => {} },
    logger,
  });
  stopWatching();
  return {
    server,
    node,
    routes,
    logged,
    send: (options, token) => {
      const authorization = token === null ? {} : { authorization: `Bearer ${token}` };
      return server.app.inject({ ...options, headers: { ...options.headers, ...authorization } });
    },
    [Symbol.asyncDispose]: async () => {
      await server.close();
      auth.close();
      directory[Symbol.dispose]();
    },
  };
}

/** Returns all permission verbs except the given one. */
export function otherVerbs(verb: Verb): Verb[] {
  return (["read", "write", "admin"] as const).filter((other) => other !== verb);
}

/** Returns claims with these grants that currently pass every check. */
export function claimsFor(grants: readonly Grant[], change: object = {}): object {
  const seconds = Math.floor(Date.now() / 1000);
  const times = { iat: seconds - 5, nbf: seconds - 5, exp: seconds + 600 };
  return { iss: ISSUER, aud: AUDIENCE, sub: "matrix", ...times, kv: grants, ...change };
}

/** Returns a valid token that is signed with the trusted secret. */
export function tokenFor(grants: readonly Grant[], change: object = {}): string {
  return signToken(signers.secret, claimsFor(grants, change));
}

export const everything: readonly Grant[] = [{ prefix: "", verbs: ["read", "write", "admin"] }];

/** Returns a token of the issuer whose key isn't trusted to grant permissions. */
export function foreignToken(subject: string, signer: Signer = signers.rsa.signer): string {
  return signToken(signer, claimsFor(everything, { iss: FOREIGN_ISSUER, sub: subject }));
}

/** Claims of a projected service-account token, as Kubernetes 1.37 makes them. */
export function serviceAccountClaims(namespace: string, name: string, change: object = {}): object {
  const account = { name, uid: "2a3d0b6e-5c62-4f0f-8a39-5f3e0a6d1c11" };
  const pod = { name: `${name}-0`, uid: "7f9c5f43-0f7e-4a3c-9d0e-6f1f7d1f2b22" };
  const node = { name: "node-0", uid: "d0c4a3f5-3b1a-4c53-8a77-1d9a6b3c4d33" };
  return {
    ...claimsFor([], { iss: KUBERNETES_ISSUER, aud: [KUBERNETES_AUDIENCE], kv: undefined }),
    sub: `system:serviceaccount:${namespace}:${name}`,
    jti: "b8a1a7f2-62ff-4a3f-8f0b-8c7d6e5f4a44",
    "kubernetes.io": { namespace, node, pod, serviceaccount: account },
    ...change,
  };
}

/** Returns a service account's token, signed as the API server would sign it. */
export function serviceAccountToken(namespace: string, name: string, change: object = {}): string {
  return signToken(signers.kubernetes.signer, serviceAccountClaims(namespace, name, change), {
    kid: "current",
    typ: undefined,
  });
}
