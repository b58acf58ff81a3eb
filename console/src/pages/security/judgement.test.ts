import assert from "node:assert/strict";
import { test } from "node:test";
import type { CertificateInUse, ClusterSecurity, MemberSecurity } from "@kvcluster/protocol";
import { findProblems, judgeCertificates, summarize } from "./judgement.ts";

/** A certificate of ten days, five of which are over. */
const certificate = {
  port: "client",
  notBefore: "2026-01-01T00:00:00.000Z",
  notAfter: "2026-01-11T00:00:00.000Z",
  renewals: 0,
  isStale: false,
} as const;
const member = {
  name: "n1",
  time: "2026-01-06T00:00:00.000Z",
  certificates: [certificate, { ...certificate, port: "peer" }],
  audit: null,
  values: { keys: 9, sealingKey: "k1", pendingChanges: [] },
  clients: [],
} as const;

function withMembers(...changes: readonly Partial<MemberSecurity>[]): ClusterSecurity {
  return {
    members: changes.map((one) => ({ ...member, ...one })),
    silent: [],
  };
}

function titlesOf(...changes: readonly Partial<MemberSecurity>[]): readonly string[] {
  return findProblems(withMembers(...changes)).map(({ title }) => title);
}

test("a certificate is judged by its member's clock", () => {
  const cases: readonly (readonly [Partial<CertificateInUse>, string])[] = [
    [{}, "Valid"],
    [{ notAfter: "2026-01-07T00:00:00.000Z" }, "Expires soon"],
    [{ notAfter: "2026-01-05T00:00:00.000Z" }, "Expired"],
    [{ notBefore: "2026-01-07T00:00:00.000Z" }, "Not valid yet"],
    [{ isStale: true }, "Not replaced"],
  ];
  for (const [changes, expected] of cases) {
    const security = withMembers({ certificates: [{ ...certificate, ...changes }] });
    assert.equal(judgeCertificates(security)[0]?.state, expected);
    assert.equal(findProblems(security).length, expected === "Valid" ? 0 : 1, expected);
  }
});

test("a clock that differs from the others is named", () => {
  const times = ["2026-01-06T00:00:02.000Z", "2026-01-05T23:58:00.000Z"];
  const [first, second] = times.map((time, at) => ({ name: `n${at + 2}`, time }));
  assert.deepEqual(titlesOf({}, first ?? {}, second ?? {}), [
    "The clock of n3 is 2 min behind the others",
  ]);
});

test("an audit log that fails comes before entries that are missing", () => {
  const audit = { entries: 9, lost: 2, isFailing: false, sealed: null };
  assert.deepEqual(titlesOf({ audit }, { name: "n2", audit: { ...audit, isFailing: true } }), [
    "n2 can’t write its audit log",
    "2 entries are missing in the audit log of n1",
  ]);
});

test("a new key that waits for members is named with them", () => {
  const pendingChanges = [{ change: "sealingKey", to: "k2", awaited: ["n2"] }] as const;
  const keys = [
    { id: "k1", neededBy: ["n1"] },
    { id: "k2", neededBy: [] },
  ];
  const encryption = { keys, reencryptedKeys: null, historyRevision: null };
  const values = { ...member.values, pendingChanges, encryption };
  assert.deepEqual(titlesOf({}, { name: "n2", values }), [
    "The new encryption key k2 isn’t used yet",
  ]);
});

test("the sentence says what is encrypted", () => {
  const [client, peer] = member.certificates;
  const cases = [
    [[client, peer], "ok", "Connections and values are encrypted"],
    [[peer], "warn", "Values are encrypted, connections of clients aren’t"],
    [[client], "ok", "Values are encrypted, connections between members aren’t"],
    [[], "warn", "Values are encrypted, connections aren’t"],
  ] as const;
  for (const [certificates, tone, sentence] of cases) {
    assert.deepEqual(summarize(withMembers({ certificates }), []), { tone, sentence });
  }
});
