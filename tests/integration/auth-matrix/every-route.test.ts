/** Tests every route of the real server with every kind of bad token, and with a valid one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { mintToken } from "@kvcluster/client";
import { errorInfo, type Verb } from "@kvcluster/protocol";
import { AUDIENCE, ISSUER, signToken, unsignedToken } from "../../../node/testing/auth/auth.ts";
import {
  claimsFor,
  everything,
  FOREIGN_ISSUER,
  foreignToken,
  kubernetesKeySet,
  type Matrix,
  makeMatrix,
  otherVerbs,
  type RegisteredRoute,
  serviceAccountClaims,
  serviceAccountToken,
  signers,
  tokenFor,
} from "./matrix.test-kit.ts";
import {
  isBoundToKeys,
  isForAnyVerb,
  needsNoGrant,
  sampleOf,
  staleSamples,
} from "./samples.test-kit.ts";

const publicRoutes = ["/", "/console", "/errors/:code", "/livez", "/readyz", "/startupz"];

function isPublic({ url }: RegisteredRoute): boolean {
  return publicRoutes.includes(url) || url === "/v1/login";
}

function now(): number {
  return Math.floor(Date.now() / 1000);
}

function good(): object {
  return claimsFor(everything);
}

/** Returns the token claims of the service account that the test's policy grants access to. */
function account(): object {
  return serviceAccountClaims("shop", "web");
}

function pemSigner(pem: string) {
  return { algorithm: "HS256", secret: Buffer.from(pem) } as const;
}

/** The bad tokens to send, each with the error code that the server must return. */
const badTokens: readonly (readonly [string, () => string | null, string])[] = [
  ["no token", () => null, "UNAUTHENTICATED"],
  ["garbage", () => "garbage", "TOKEN_INVALID"],
  ["an empty JWT", () => "..", "TOKEN_INVALID"],
  ["wrong secret", () => signToken(signers.stranger, good()), "TOKEN_INVALID"],
  [
    "wrong RSA key",
    () => foreignToken("system:serviceaccount:shop:web", signers.rsaStranger.signer),
    "TOKEN_INVALID",
  ],
  ["alg none", () => unsignedToken(good()), "TOKEN_INVALID"],
  ["alg None", () => unsignedToken(good(), "None"), "TOKEN_INVALID"],
  ["HS256 without signature", () => unsignedToken(good(), "HS256"), "TOKEN_INVALID"],
  [
    "HS256 signed with the RSA public key",
    () =>
      signToken(pemSigner(signers.rsa.publicPem), claimsFor(everything, { iss: FOREIGN_ISSUER })),
    "TOKEN_INVALID",
  ],
  [
    "HS256 signed with the ECDSA public key",
    () => signToken(pemSigner(signers.ecdsa.publicPem), good()),
    "TOKEN_INVALID",
  ],
  [
    "a public key's HMAC that claims to be RS256",
    () =>
      signToken(pemSigner(signers.rsa.publicPem), claimsFor(everything, { iss: FOREIGN_ISSUER }), {
        alg: "RS256",
      }),
    "TOKEN_INVALID",
  ],
  [
    "a key of its own in the header",
    () => {
      const jwk = { kty: "oct", k: signers.stranger.secret.toString("base64url") };
      return signToken(signers.stranger, good(), { jwk });
    },
    "TOKEN_INVALID",
  ],
  [
    "a service-account token for another audience",
    () => serviceAccountToken("shop", "web", { aud: ["https://kubernetes.default.svc"] }),
    "TOKEN_INVALID",
  ],
  ["a service account without a policy", () => serviceAccountToken("other", "web"), "FORBIDDEN"],
  [
    "a service-account token that grants itself everything",
    () => serviceAccountToken("other", "web", { kv: everything }),
    "FORBIDDEN",
  ],
  [
    "HS256 signed with the key set's public key",
    () => signToken(pemSigner(signers.kubernetes.publicPem), account(), { kid: "current" }),
    "TOKEN_INVALID",
  ],
  [
    "HS256 signed with the key set itself",
    () => signToken(pemSigner(kubernetesKeySet), account(), { kid: "current", alg: "RS256" }),
    "TOKEN_INVALID",
  ],
  [
    "the kid of another key of the set",
    () => signToken(signers.kubernetes.signer, account(), { kid: "next" }),
    "TOKEN_INVALID",
  ],
  [
    "a kid that is in no set",
    () => signToken(signers.kubernetes.signer, account(), { kid: "gone" }),
    "TOKEN_INVALID",
  ],
  [
    "another algorithm with the right key of the set",
    () => signToken({ ...signers.kubernetes.signer, algorithm: "RS512" }, account()),
    "TOKEN_INVALID",
  ],
  [
    "a key that was rotated out of the set",
    () => signToken(signers.kubernetesOld.signer, account(), { kid: "old" }),
    "TOKEN_INVALID",
  ],
  [
    "a rotated-out key under the kid of its successor",
    () => signToken(signers.kubernetesOld.signer, account(), { kid: "current" }),
    "TOKEN_INVALID",
  ],
  [
    "the key set's key in the name of our own issuer",
    () => signToken(signers.kubernetes.signer, good(), { kid: "current" }),
    "TOKEN_INVALID",
  ],
  ["expired", () => tokenFor(everything, { exp: now() - 60 }), "TOKEN_EXPIRED"],
  ["not yet valid", () => tokenFor(everything, { nbf: now() + 60 }), "TOKEN_NOT_YET_VALID"],
  ["without exp", () => tokenFor(everything, { exp: undefined }), "TOKEN_INVALID"],
  ["wrong audience", () => tokenFor(everything, { aud: "other" }), "TOKEN_INVALID"],
  ["no audience", () => tokenFor(everything, { aud: undefined }), "TOKEN_INVALID"],
  ["wrong issuer", () => tokenFor(everything, { iss: "https://evil.test" }), "TOKEN_INVALID"],
  ["another issuer's name", () => tokenFor(everything, { iss: FOREIGN_ISSUER }), "TOKEN_INVALID"],
  ["no grant at all", () => tokenFor([], { kv: undefined }), "FORBIDDEN"],
  ["an empty grant list", () => tokenFor([]), "FORBIDDEN"],
  ["a malformed grant", () => tokenFor([], { kv: [{ prefix: "" }] }), "TOKEN_INVALID"],
  [
    "a foreign issuer's token that grants itself everything",
    () => foreignToken("nobody"),
    "FORBIDDEN",
  ],
];

async function rejection(
  matrix: Matrix,
  route: RegisteredRoute,
  token: string | null,
): Promise<string> {
  const response = await matrix.send(sampleOf(route).request, token);
  const challenge = response.headers["www-authenticate"];
  if (response.statusCode === 401 || response.statusCode === 403) {
    assert.match(String(challenge), /^Bearer realm="kvcluster"/);
  }
  if (route.method === "HEAD") return String(response.statusCode);
  return response.headers["content-type"] === "application/problem+json"
    ? response.json<{ code: string }>().code
    : `${response.statusCode} ${response.body.slice(0, 80)}`;
}

/** Returns the expected result for a route. A HEAD response has no body with an error code. */
function expectedOf(route: RegisteredRoute, code: string): string {
  return route.method === "HEAD"
    ? String(errorInfo(code as Parameters<typeof errorInfo>[0]).status)
    : code;
}

async function assertUntouched(matrix: Matrix): Promise<void> {
  assert.equal(matrix.node.memory.proposals, 0, "something was proposed");
  assert.equal(matrix.node.memory.barriers, 0, "something was read");
  assert.equal(matrix.node.memory.status().raft.configuration.members.length, 1);
  assert.equal(matrix.node.phaseNow, "serving");
  assert.equal(matrix.node.openSnapshots, 0);
}

test("only the listed routes need no token, and they ignore one that is sent", async () => {
  await using matrix = await makeMatrix();
  const open = matrix.routes.filter(({ url }) => !url.startsWith("/v1"));
  assert.deepEqual(open.map(({ method, url }) => `${method} ${url}`).sort(), [
    ...publicRoutes.map((url) => `GET ${url}`),
  ]);
  for (const { url } of open) {
    for (const token of [null, "garbage"]) {
      const response = await matrix.send(
        { method: "GET", url: url.replace(":code", "CORRUPT") },
        token,
      );
      assert.equal(response.statusCode, url === "/" ? 302 : 200, url);
    }
  }
});

test("the authorization matrix covers every route of the server, and no removed route", async () => {
  await using matrix = await makeMatrix();
  const closed = matrix.routes.filter((route) => !isPublic(route));
  assert.ok(closed.length >= 20, `${closed.length} routes`);
  for (const route of closed) sampleOf(route);
  assert.deepEqual(staleSamples(matrix.routes), []);
});

for (const [name, makeToken, code] of badTokens) {
  test(`every protected HTTP route rejects a request with this kind of bad credentials: ${name}`, async () => {
    await using matrix = await makeMatrix();
    const token = makeToken();
    for (const route of matrix.routes.filter((one) => !isPublic(one))) {
      if (code === "FORBIDDEN" && needsNoGrant(route)) continue;
      const got = await rejection(matrix, route, token);
      assert.equal(got, expectedOf(route, code), `${route.method} ${route.url}`);
    }
    await assertUntouched(matrix);
    const log = matrix.logged.join("");
    if (token !== null && token.length > 10) assert.equal(log.includes(token), false);
  });
}

test("every route rejects a token that has every verb except the required one", async () => {
  await using matrix = await makeMatrix();
  for (const route of matrix.routes.filter((one) => !isPublic(one) && !isForAnyVerb(one))) {
    const verbs = otherVerbs(sampleOf(route).verb);
    const got = await rejection(matrix, route, tokenFor([{ prefix: "", verbs }]));
    assert.equal(got, expectedOf(route, "FORBIDDEN"), `${route.method} ${route.url}`);
  }
  await assertUntouched(matrix);
});

test("every route rejects a token whose grants are only for adjacent prefixes", async () => {
  await using matrix = await makeMatrix();
  const verbs: readonly Verb[] = ["read", "write", "admin"];
  const neighbor = ["app.", "app0", "app/b", "apq/", "App/", "app/a\0", "\0", "~"];
  for (const route of matrix.routes.filter((one) => !isPublic(one) && isBoundToKeys(one))) {
    const token = tokenFor(neighbor.map((prefix) => ({ prefix, verbs })));
    const got = await rejection(matrix, route, token);
    assert.equal(got, expectedOf(route, "FORBIDDEN"), `${route.method} ${route.url}`);
  }
  await assertUntouched(matrix);
});

test("the admin verb on a prefix doesn't grant administration of the cluster", async () => {
  await using matrix = await makeMatrix();
  const token = tokenFor(
    ["a", "b"].map((prefix) => ({ prefix, verbs: ["read", "write", "admin"] })),
  );
  const routes = matrix.routes.filter((one) => !isPublic(one));
  const adminRoutes = routes.filter((route) => sampleOf(route).verb === "admin");
  assert.ok(adminRoutes.length > 10);
  for (const route of adminRoutes) {
    assert.equal(await rejection(matrix, route, token), "FORBIDDEN", route.url);
  }
  await assertUntouched(matrix);
});

/** Valid tokens with the narrowest sufficient grant, one for each way to get a grant. */
const goodTokens: readonly (readonly [string, (verb: Verb) => string])[] = [
  ["HS256", (verb) => tokenFor([narrowest(verb)])],
  ["ES256", (verb) => signToken(signers.ecdsa.signer, claimsFor([narrowest(verb)]))],
  ["EdDSA", (verb) => signToken(signers.eddsa.signer, claimsFor([narrowest(verb)]))],
  [
    "the client's own token",
    (verb) =>
      mintToken({
        secret: signers.secret.secret,
        subject: "cli",
        ttlSeconds: 60,
        grants: [narrowest(verb)],
        issuer: ISSUER,
        audience: AUDIENCE,
      }),
  ],
];

function narrowest(verb: Verb): { readonly prefix: string; readonly verbs: readonly Verb[] } {
  return {
    prefix: verb === "admin" ? "" : "app/",
    verbs: [verb],
  };
}

for (const [name, makeToken] of goodTokens) {
  test(`every protected HTTP route accepts this kind of valid token: ${name}`, async () => {
    let routes: readonly RegisteredRoute[];
    {
      await using matrix = await makeMatrix();
      routes = matrix.routes.filter((one) => !isPublic(one));
    }
    for (const route of routes) {
      // Use a separate server, because bootstrap, join, drain and remove really take effect.
      await using matrix = await makeMatrix();
      const { watches } = matrix.server.options.service;
      const { verb, request } = sampleOf(route);
      let isResponded = false;
      const responding = matrix.send(request, makeToken(verb)).finally(() => {
        isResponded = true;
      });
      while (!isResponded && watches.count === 0) await setImmediate();
      // Close the watches, because a watch's response never ends by itself.
      watches.close();
      const response = await responding;
      const rejected = response.statusCode === 401 || response.statusCode === 403;
      assert.equal(rejected, false, `${route.method} ${route.url}: ${response.body}`);
      assert.ok(response.statusCode < 500, `${route.method} ${route.url}: ${response.body}`);
    }
  });
}

test("a policy gives a foreign issuer's subject access, but only to what it grants", async () => {
  await using matrix = await makeMatrix();
  const put = { method: "PUT", url: "/v1/kv/app/a", payload: "x" } as const;
  const web = foreignToken("system:serviceaccount:shop:web");
  assert.equal((await matrix.send(put, web)).statusCode, 201);
  assert.equal((await matrix.send({ ...put, url: "/v1/kv/b" }, web)).statusCode, 403);
  assert.equal((await matrix.send({ url: "/v1/cluster" }, web)).statusCode, 403);
  const other = foreignToken("system:serviceaccount:shop2:web");
  assert.equal((await matrix.send(put, other)).statusCode, 403);
  const ours = tokenFor([], { sub: "system:serviceaccount:shop:web" });
  assert.equal((await matrix.send(put, ours)).statusCode, 403, "the same subject of our issuer");
});

test("a service account's token works only where its policies grant access", async () => {
  await using matrix = await makeMatrix();
  const statusOf = async (token: string, method: "GET" | "PUT", url: string): Promise<number> => {
    const payload = method === "PUT" ? { payload: "x" } : {};
    return (await matrix.send({ method, url, ...payload }, token)).statusCode;
  };
  const web = serviceAccountToken("shop", "web");
  assert.equal(await statusOf(web, "PUT", "/v1/kv/shop/a"), 201);
  assert.equal(await statusOf(web, "GET", "/v1/kv/config/a"), 404, "of its namespace, to read");
  assert.equal(await statusOf(web, "PUT", "/v1/kv/config/a"), 403);
  assert.equal(await statusOf(web, "PUT", "/v1/kv/app/a"), 403);
  assert.equal(await statusOf(web, "GET", "/v1/cluster"), 403);
  const sibling = serviceAccountToken("shop", "worker");
  assert.equal(await statusOf(sibling, "GET", "/v1/kv/config/a"), 404);
  assert.equal(await statusOf(sibling, "PUT", "/v1/kv/shop/a"), 403);
  const namesake = serviceAccountToken("shop2", "web");
  assert.equal(await statusOf(namesake, "PUT", "/v1/kv/shop/a"), 403);
  assert.equal(await statusOf(namesake, "GET", "/v1/kv/config/a"), 403);
  const next = signToken(signers.kubernetesNext.signer, account(), { kid: "next" });
  assert.equal(await statusOf(next, "PUT", "/v1/kv/shop/b"), 201, "the other key of the set");
});
