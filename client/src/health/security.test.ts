import assert from "node:assert/strict";
import { test } from "node:test";
import type { CertificateInUse, ClusterSecurity, MemberSecurity } from "@kvcluster/protocol";
import { certificateHealth, findSecurityProblems } from "./security.ts";

/** A certificate that is valid for ten days, five of which have passed. */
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

function messagesOf(...changes: readonly Partial<MemberSecurity>[]): readonly string[] {
  return findSecurityProblems(withMembers(...changes), null).map(({ message }) => message);
}

test("a certificate is checked against its member's clock", () => {
  const cases: readonly (readonly [Partial<CertificateInUse>, string])[] = [
    [{}, "Valid"],
    [{ notAfter: "2026-01-07T00:00:00.000Z" }, "Expires soon"],
    [{ notAfter: "2026-01-05T00:00:00.000Z" }, "Expired"],
    [{ notBefore: "2026-01-07T00:00:00.000Z" }, "Not valid yet"],
    [{ isStale: true }, "Reload failed"],
  ];
  for (const [changes, expected] of cases) {
    const security = withMembers({ certificates: [{ ...certificate, ...changes }] });
    assert.equal(certificateHealth(security)[0]?.state, expected);
    assert.equal(
      findSecurityProblems(security, null).length,
      expected === "Valid" ? 0 : 1,
      expected,
    );
  }
});

test("a member whose clock differs from the others is reported", () => {
  const times = ["2026-01-06T00:00:02.000Z", "2026-01-05T23:58:00.000Z"];
  const [first, second] = times.map((time, at) => ({ name: `n${at + 2}`, time }));
  assert.deepEqual(messagesOf({}, first ?? {}, second ?? {}), [
    "The clock of n3 is 120 s behind the others",
  ]);
});

test("the health report lists an unwritable audit log above the warning about lost audit entries", () => {
  const audit = { entries: 9, lost: 2, isFailing: false, sealed: null };
  assert.deepEqual(messagesOf({ audit }, { name: "n2", audit: { ...audit, isFailing: true } }), [
    "n2 can't write its audit log",
    "2 entries are missing from the audit log of n1",
  ]);
});

test("a new encryption key is reported with the members that don't have it yet", () => {
  const pendingChanges = [{ change: "sealingKey", to: "k2", awaited: ["n2"] }] as const;
  const keys = [
    { id: "k1", neededBy: ["n1"] },
    { id: "k2", neededBy: [] },
  ];
  const encryption = { keys, reencryptedKeys: null, historyRevision: null };
  const values = { ...member.values, pendingChanges, encryption };
  assert.deepEqual(messagesOf({}, { name: "n2", values }), [
    "The new encryption key k2 isn't in use yet",
  ]);
});

test("a certificate that is overdue for renewal is critical in its last week", () => {
  const notBefore = "2025-01-01T00:00:00.000Z";
  const severityAt = (notAfter: string, isStale = false) => {
    const certificates = [{ ...certificate, notBefore, notAfter, isStale }];
    return findSecurityProblems(withMembers({ certificates }), null)[0]?.severity;
  };
  assert.equal(severityAt("2026-01-14T00:00:00.000Z"), "warning");
  assert.equal(severityAt("2026-01-12T00:00:00.000Z"), "critical");
  assert.equal(severityAt("2026-01-12T00:00:00.000Z", true), "critical");
});
