/** Takes random access rules apart piece by piece, and compares who may use which full keys. */
import assert from "node:assert/strict";
import { createSecretKey } from "node:crypto";
import { test } from "node:test";
import { USER_ISSUER, verbs } from "@kvcluster/protocol";
import { isLong, seed } from "../../../../tests/budget.test-kit.ts";
import {
  AUDIENCE,
  goodClaims,
  ISSUER,
  makeSecret,
  nowMs,
  signToken,
} from "../../../testing/auth/auth.ts";
import {
  type Directory,
  decodeDirectory,
  encodeDirectory,
  withoutRole,
  withoutUser,
  withUser,
} from "../../service/users/directory.ts";
import { NO_RECORDS } from "../../service/users/records.ts";
import { type AuthRules, createVerifier, type Verifier } from "../tokens/verifier.ts";
import { Users } from "../users/credentials.ts";
import { mintLoginToken } from "../users/login-tokens.ts";
import { bindingsAfter } from "./bindings.ts";
import { allowsKey, compileGrant } from "./grants.ts";
import { CERTIFICATE_ISSUER, type CompiledPolicy, compilePolicy } from "./policies.ts";

const NAMES = ["ann", "bob"];
const NAMESPACES = [undefined, undefined, "a/", "b/", "a/b/"];
const PREFIXES = ["", "a/", "b/"];
const KEYS = ["", "a/", "b/", "a/b/"].flatMap((one) => PREFIXES.map((two) => `${one}${two}k`));
const signer = makeSecret();
const limits = {
  clockSkewSeconds: 0,
  lifetimeSecondsMax: null,
  loginLifetimeMs: 60_000,
  tokenCharsMax: 4096,
  cachedTokensMax: 100,
};
const tokenKey = {
  name: "key",
  issuer: ISSUER,
  audiences: [AUDIENCE],
  algorithm: "HS256",
  keyId: null,
  fingerprint: "",
  key: createSecretKey(signer.secret),
} as const;

let state = (seed % 0x7fff_fffe) + 1;
function pick<T>(items: readonly T[]): T {
  state = (state * 48_271) % 0x7fff_ffff;
  return items[state % items.length] as T;
}

interface Setup {
  readonly policies: readonly CompiledPolicy[];
  readonly directory: Directory;
  readonly trust: "trusted" | "policies";
}

function randomSetup(): Setup {
  const policies = ["p", "q", "r", "s"].map((name) => {
    const iss = pick([ISSUER, USER_ISSUER, CERTIFICATE_ISSUER]);
    const [match, namespace] = [{ iss, sub: pick([...NAMES, NAMES, "*"]) }, pick(NAMESPACES)];
    const grants = pick([[], [{ prefix: pick(PREFIXES), verbs }]]);
    return compilePolicy({ name, match, grants, ...(namespace && { namespace }) });
  });
  const users = NAMES.map((name) => ({
    name,
    passwordHashes: ["$c2FsdA$a2V5"],
    ignoresPasswords: false,
    roles: pick([[], ["root"], ["role"]]),
    namespace: pick(NAMESPACES),
  }));
  const permissions = [
    { ...compileGrant({ prefix: pick(PREFIXES), verbs }), reads: true, writes: true },
  ];
  return {
    policies,
    directory: { revision: 1, users, roles: [{ name: "role", permissions }] },
    trust: "trusted",
  };
}

function rulesOf({ policies, directory, trust }: Setup): AuthRules {
  return {
    keys: [{ ...tokenKey, grants: trust }],
    policies: { policies, quotas: [] },
    users: new Users(decodeDirectory(encodeDirectory(directory))),
    loginSecrets: [signer.secret],
  };
}

function removals({ policies, directory }: Setup): readonly Partial<Setup>[] {
  return [
    { policies: [] },
    { trust: "policies" },
    ...policies.map((_, at) => ({ policies: policies.toSpliced(at, 1) })),
    ...directory.roles.map(({ name }) => ({ directory: withoutRole(directory, name) })),
    ...directory.users.flatMap((user) => [
      { directory: withoutUser(directory, user.name) },
      { directory: withUser(directory, { ...user, namespace: undefined }) },
    ]),
  ];
}

const tokens = NAMES.flatMap((sub) => {
  const [credential = assert.fail()] =
    new Users(randomSetup().directory).get(sub)?.credentials ?? [];
  const claims = [{ kv: undefined }, { kv: [{ prefix: "", verbs }] }, { kv_namespace: "a/" }];
  return [
    mintLoginToken(credential, signer.secret, { nowMs, ttlMs: 60_000 }),
    ...claims.map((own) => signToken(signer, { ...goodClaims(), sub, ...own })),
  ];
});

function permissionsAt(node: Verifier): ReadonlySet<string> {
  const clients = [
    ...tokens.map((token) => node.verify(`Bearer ${token}`, nowMs)),
    ...NAMES.map((commonName) =>
      node.identify({ commonName, notBeforeMs: 0, notAfterMs: 2 * nowMs }, nowMs),
    ),
  ];
  const allowed = clients.flatMap((client, at) => {
    const grants = client.type === "identity" ? client.grants : [];
    return verbs.flatMap((verb) =>
      KEYS.filter((key) => allowsKey(grants, verb, Buffer.from(key))).map(
        (key) => `client ${at} may ${verb} ${key}`,
      ),
    );
  });
  return new Set(allowed);
}

test("removing a policy, a role, a user, a namespace or a file never adds a permission", () => {
  for (let round = 0; round < (isLong ? 3000 : 100); round += 1) {
    let setup = randomSetup();
    const node = createVerifier(rulesOf(setup), limits);
    let before = permissionsAt(node);
    for (let step = 0; step < 5; step += 1) {
      const isSaved = pick([true, false]);
      const wanted = isSaved ? node.rules.bindings?.wanted : null;
      const stored = {
        ...setup.directory,
        ...(wanted && { records: { ...NO_RECORDS, bindings: wanted } }),
      };
      setup = { ...setup, ...pick(removals(setup)) };
      const records = {
        ...NO_RECORDS,
        bindings: bindingsAfter(node.rules, stored, setup.directory),
      };
      setup = { ...setup, directory: { ...setup.directory, records } };
      node.setRules(rulesOf(setup));
      const [after, where] = [permissionsAt(node), `seed ${seed}, round ${round}`];
      assert.deepEqual([where, ...[...after].filter((one) => !before.has(one))], [where]);
      // A new node has only the files and the stored bindings.
      if (isSaved)
        assert.deepEqual(permissionsAt(createVerifier(rulesOf(setup), limits)), after, where);
      before = after;
    }
  }
});
