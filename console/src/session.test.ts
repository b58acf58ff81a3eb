/** Tests sessions without a browser, with fakes of the globals that they use. */
import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";

const location = Object.assign(new URL("https://store.example/console"), {
  assign: (): void => undefined,
});
const storage = new Map<string, string>();
Object.assign(globalThis, {
  location,
  isSecureContext: true,
  scrollTo: (): void => undefined,
  history: {
    replaceState: (_state: unknown, _title: string, url: string): void => {
      location.href = new URL(url, location).href;
    },
  },
});
Object.defineProperty(globalThis, "sessionStorage", {
  value: {
    getItem: (name: string) => storage.get(name) ?? null,
    setItem: (name: string, value: string) => storage.set(name, value),
    removeItem: (name: string) => storage.delete(name),
  },
});
const { begin, leavingFor, session, signIn, signInAt } = await import("./session.ts");

const issuer = { name: "people", issuer: "https://id.example", clientId: "console" };
const metadata = {
  issuer: issuer.issuer,
  authorization_endpoint: `${issuer.issuer}/authorize`,
  token_endpoint: `${issuer.issuer}/token`,
};

function respondWith(body: unknown) {
  return async (): Promise<Response> => Response.json(body);
}

beforeEach(() => {
  location.href = "https://store.example/console";
  storage.clear();
});

test("after a failure, people can try the identity provider again", async (t) => {
  t.mock.method(globalThis, "fetch", () => Promise.reject(new TypeError("no response")));
  const leaves = signInAt(issuer);
  assert.equal(leavingFor.value, "people");
  await leaves;
  assert.equal(leavingFor.value, null);
  assert.match(JSON.stringify(session.value), /signedOut.*people failed: it doesn’t respond/);
});

test("a page without TLS explains why sign-in at an identity provider isn't possible", async (t) => {
  t.mock.method(globalThis, "fetch", respondWith(metadata));
  Object.assign(globalThis, { isSecureContext: false });
  t.after(() => Object.assign(globalThis, { isSecureContext: true }));
  await signInAt(issuer);
  assert.match(JSON.stringify(session.value), /must begin with https:/);
});

test("only the expected OAuth response signs in, and its code is removed from the URL", async (t) => {
  t.mock.method(globalThis, "fetch", respondWith(metadata));
  const strange = "https://store.example/console?code=stolen&state=other";
  location.href = strange;
  await begin();
  assert.equal(location.search, "");
  await signInAt(issuer);
  location.href = strange;
  await begin();
  assert.match(JSON.stringify(session.value), /signedOut.*unexpected \\"state\\"/);
  assert.equal(storage.size, 0);
});

test("an unexpected OAuth response doesn't end the session of a signed-in user", async (t) => {
  t.mock.method(globalThis, "fetch", respondWith(metadata));
  await signInAt(issuer);
  await signIn("token");
  location.href = "https://store.example/console?state=other";
  await begin();
  assert.equal(session.value.type, "signedIn");
});
