import assert from "node:assert/strict";
import { test } from "node:test";
import { stringify } from "yaml";
import { AuthConfigurationError } from "../failures.ts";
import { grantsOfPolicies, limitsOfPolicies, parsePolicies } from "./policies.ts";

const ISS = "https://issuer.test";

function prefixesFor(match: Record<string, string | string[]>, claims: object): string[] {
  const grants = [{ prefix: "p/", verbs: ["read"] }];
  const text = stringify({ policies: [{ name: "p", match: { iss: ISS, ...match }, grants }] });
  return grantsOfPolicies(parsePolicies(text, "test"), { iss: ISS, ...claims }).map((grant) =>
    Buffer.from(grant.start).toString(),
  );
}

function matches(match: Record<string, string | string[]>, claims: object): boolean {
  return prefixesFor(match, claims).length === 1;
}

test("a policy matches only if the issuer and every listed claim match", () => {
  assert.equal(matches({ sub: "alice" }, { sub: "alice" }), true);
  assert.equal(matches({ sub: "alice" }, { sub: "Alice" }), false);
  assert.equal(matches({ sub: "alice" }, {}), false);
  assert.equal(matches({ sub: "alice", team: "a" }, { sub: "alice", team: "a" }), true);
  assert.equal(matches({ sub: "alice", team: "a" }, { sub: "alice", team: "b" }), false);
  assert.equal(matches({ sub: "alice" }, { sub: "alice", iss: "https://evil.test" }), false);
});

test("a claim matches any of a policy's values, and a list claim matches by any of its items", () => {
  assert.equal(matches({ sub: ["alice", "bob"] }, { sub: "bob" }), true);
  assert.equal(matches({ groups: "ops" }, { groups: ["dev", "ops"] }), true);
  assert.equal(matches({ groups: "ops" }, { groups: ["dev", ["ops"]] }), false);
  assert.equal(matches({ groups: "ops" }, { groups: [] }), false);
  assert.equal(matches({ groups: "ops" }, { groups: "dev,ops" }), false);
});

test("a trailing star in a policy's value is a wildcard, and a star elsewhere is literal", () => {
  const shop = { sub: "system:serviceaccount:shop:*" };
  assert.equal(matches(shop, { sub: "system:serviceaccount:shop:web" }), true);
  assert.equal(matches(shop, { sub: "system:serviceaccount:shop2:web" }), false);
  assert.equal(matches(shop, { sub: "x:system:serviceaccount:shop:web" }), false);
  assert.equal(matches({ sub: "a*c" }, { sub: "abc" }), false);
  assert.equal(matches({ sub: "a*c" }, { sub: "a*c" }), true);
  assert.equal(matches({ sub: "a\\*" }, { sub: "a*" }), true);
  assert.equal(matches({ sub: "a\\*" }, { sub: "ab" }), false);
  assert.equal(matches({ sub: "*" }, { sub: "anyone" }), true);
  assert.equal(matches({ sub: "*" }, {}), false);
});

test("a dotted claim name can reach into objects whose own names contain dots", () => {
  const claims = { "kubernetes.io": { namespace: "shop", serviceaccount: { name: "web" } } };
  assert.equal(matches({ "kubernetes.io.namespace": "shop" }, claims), true);
  assert.equal(matches({ "kubernetes.io.serviceaccount.name": "web" }, claims), true);
  assert.equal(matches({ "kubernetes.io.serviceaccount": "web" }, claims), false);
  assert.equal(matches({ "https://a.b/c": "x" }, { "https://a.b/c": "x" }), true);
  assert.equal(matches({ "realm.roles": "ops" }, { realm: { roles: ["ops"] } }), true);
});

test("an ambiguous dotted claim name matches nothing", () => {
  const shadowed = {
    "kubernetes.io": { namespace: "mine" },
    "kubernetes.io.namespace": "shop",
  };
  assert.equal(matches({ "kubernetes.io.namespace": "shop" }, shadowed), false);
  assert.equal(matches({ "kubernetes.io.namespace": "mine" }, shadowed), false);
});

test("inherited object properties don't count as claims", () => {
  assert.equal(matches({ "constructor.name": "Object" }, {}), false);
  assert.equal(matches({ "sub.length": "5" }, { sub: "alice" }), false);
  const polluted = JSON.parse('{"__proto__": {"sub": "alice"}}');
  assert.equal(matches({ sub: "alice" }, polluted), false);
});

test("boolean and numeric claims match by their text, never by a wildcard", () => {
  assert.equal(matches({ email_verified: "true" }, { email_verified: true }), true);
  assert.equal(matches({ email_verified: "true" }, { email_verified: false }), false);
  assert.equal(matches({ level: "7" }, { level: 7 }), true);
  assert.equal(matches({ level: "*" }, { level: 7 }), false);
  assert.equal(matches({ nothing: "null" }, { nothing: null }), false);
  assert.equal(matches({ nothing: "[object Object]" }, { nothing: {} }), false);
});

test("the grants of all matching policies add up, and JSON works like YAML", () => {
  const policy = (name: string, sub: string, prefix: string): object => ({
    name,
    match: { iss: ISS, sub },
    grants: [{ prefix, verbs: ["read", "write"] }],
  });
  const policies = [policy("a", "alice", "a/"), policy("b", "al*", "b/"), policy("c", "bob", "c/")];
  const set = parsePolicies(JSON.stringify({ policies }), "test");
  const grants = grantsOfPolicies(set, { iss: ISS, sub: "alice" });
  assert.deepEqual(
    grants.map((grant) => Buffer.from(grant.start).toString()),
    ["a/", "b/"],
  );
  assert.deepEqual(grantsOfPolicies(set, { iss: ISS, sub: "eve" }), []);
});

test("if several policies match, the highest value of each limit applies", () => {
  const policy = (name: string, sub: string, limits?: object): object => ({
    name,
    match: { iss: ISS, sub },
    grants: [],
    limits,
  });
  const policies = [
    policy("everybody", "*", { requestsPerSecond: 100, watches: 5 }),
    policy("busy", "busy", { requestsPerSecond: 1000, requestsInFlight: 9 }),
    policy("other", "busy"),
  ];
  const set = parsePolicies(JSON.stringify({ policies }), "test");
  const limitsOf = (sub: string): object => limitsOfPolicies(set, { iss: ISS, sub });
  assert.deepEqual(limitsOf("alice"), { requestsPerSecond: 100, watches: 5 });
  assert.deepEqual(limitsOf("busy"), { requestsPerSecond: 1000, watches: 5, requestsInFlight: 9 });
  assert.deepEqual(limitsOfPolicies(set, { iss: "other", sub: "busy" }), {});
});

test("a policies file with any error is rejected as a whole, with the error's location", () => {
  const good = { name: "p", match: { iss: ISS, sub: "alice" }, grants: [] };
  const bad: readonly (readonly [RegExp, unknown])[] = [
    [/test/, null],
    [/policies/, {}],
    [/must be object/, []],
    [/rules is not a known field/, { policies: [], rules: [] }],
    [/\/policies\/0/, { policies: [{ ...good, name: "" }] }],
    [/\/policies\/0/, { policies: [{ ...good, match: {} }] }],
    [/\/policies\/0/, { policies: [{ ...good, match: undefined }] }],
    [/\/policies\/0/, { policies: [{ ...good, deny: true }] }],
    [/\/policies\/0\/limits/, { policies: [{ ...good, limits: { watches: 0 } }] }],
    [/\/policies\/0\/limits/, { policies: [{ ...good, limits: { requests: 7 } }] }],
    [/\/policies\/0/, { policies: [{ ...good, match: { iss: ISS, sub: 7 } }] }],
    [/\/policies\/0/, { policies: [{ ...good, grants: [{ prefix: "a", verbs: ["own"] }] }] }],
    [/two policies are named "p"/, { policies: [good, good] }],
    [/policy "p": must match on "iss"/, { policies: [{ ...good, match: { sub: "alice" } }] }],
    [/"iss" must be exact/, { policies: [{ ...good, match: { iss: "https://*" } }] }],
    [
      /more than 8 parts/,
      { policies: [{ ...good, match: { iss: ISS, "a.b.c.d.e.f.g.h.i": "x" } }] },
    ],
  ];
  for (const [message, document] of bad) {
    assert.throws(
      () => parsePolicies(JSON.stringify(document), "test"),
      (error) => error instanceof AuthConfigurationError && message.test(error.message),
      JSON.stringify(document),
    );
  }
});

test("broken YAML, duplicate keys and YAML alias bombs are rejected", () => {
  const bomb = [
    "a: &a [x,x,x,x,x,x,x,x,x]",
    ...["b", "c", "d", "e", "f"].map((name, i) => {
      const before = "abcdef".charAt(i);
      return `${name}: &${name} [${Array.from({ length: 9 }, () => `*${before}`).join(",")}]`;
    }),
  ].join("\n");
  const twice = "policies: []\npolicies: []";
  for (const text of ["policies: [", twice, bomb, "\t- x", "--- a\n--- b"]) {
    assert.throws(() => parsePolicies(text, "test"), AuthConfigurationError, text.slice(0, 40));
  }
});

test("numeric claims that JSON parsing rounds match no policy", () => {
  const id = "175928847299117060";
  for (const other of [id, "175928847299117063", "175928847299117040"]) {
    assert.equal(matches({ user_id: id }, JSON.parse(`{"user_id":${other}}`)), false, other);
  }
  assert.equal(matches({ user_id: id }, { user_id: id }), true, "a string is exact");
  assert.equal(matches({ user_id: "9007199254740991" }, { user_id: 2 ** 53 - 1 }), true);
  assert.equal(matches({ level: "0.1" }, { level: 0.1 }), false);
});

const writtenInPieces: Readonly<Record<string, string>> = {
  "claims before grants": `policies:
  - name: first
    match: { iss: ${ISS}, sub: bob }
    grants: [{ prefix: b/, verbs: [read] }]
  - name: ops
    match:
      iss: ${ISS}
      sub: alice
    grants:
      - verbs:
          - read
          - write
        prefix: 'app/''team/'
      - prefix: app/other/
        verbs: [read]
`,
  "sorted fields": `policies:
  - grants:
      - prefix: app/team/
        verbs: [read, write]
    match:
      iss: ${ISS}
      sub: alice
    name: ops
`,
  JSON: JSON.stringify({
    policies: [
      {
        grants: [{ prefix: "app/team/", verbs: ["read"] }],
        name: "ops",
        match: { iss: ISS, sub: "alice" },
      },
    ],
  }),
};

test("no truncated policies file grants more than the whole file", () => {
  const grantsOf = (text: string, sub: string): string[] =>
    grantsOfPolicies(parsePolicies(text, "test"), { iss: ISS, sub }).flatMap(({ start, verbs }) =>
      [...verbs].map((verb) => `${verb} ${Buffer.from(start)}`),
    );
  for (const [what, text] of Object.entries(writtenInPieces)) {
    assert.ok(grantsOf(text, "alice").length > 0, what);
    for (let length = 0; length < text.length; length += 1) {
      const piece = text.slice(0, length);
      for (const sub of ["alice", "al", "bob", "eve"]) {
        let granted: string[] = [];
        try {
          granted = grantsOf(piece, sub);
        } catch (error) {
          assert.ok(error instanceof AuthConfigurationError, String(error));
        }
        const whole = grantsOf(text, sub);
        const more = granted.filter((grant) => !whole.includes(grant));
        assert.deepEqual(more, [], `${what}, for ${sub}: ${piece.slice(-40)}`);
      }
    }
  }
});

test("a policies file that could grant more if it were truncated is rejected", () => {
  const policy = (rest: string): string => `policies:\n  - name: p\n${rest}`;
  const match = `    match:\n      iss: ${ISS}\n      sub: alice\n`;
  const bad: readonly (readonly [RegExp, string])[] = [
    [/"match" must not be the last field/, policy(`    grants: []\n${match}`)],
    [/line break/, policy(`${match}    grants:\n      - verbs: [read]\n        prefix: app`)],
    [
      /on one line/,
      policy(`${match}    grants:\n      - verbs: [read]\n        prefix: app/\n          team\n`),
    ],
  ];
  for (const [message, text] of bad) assert.throws(() => parsePolicies(text, "test"), message);
});
