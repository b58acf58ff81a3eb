import assert from "node:assert/strict";
import { test } from "node:test";
import type { ObservedCa, ObservedCertificates } from "../../observed.ts";
import { durationMs } from "../../time.ts";
import { planRenewal, type RenewalWants } from "./renewal.ts";

const DAY = 86_400_000;
const lifetimeMs = durationMs("2160h");
const START = Date.UTC(2026, 0, 1);

const names = ["clients"];
const nothing: ObservedCertificates = { caCerts: [], caCertsText: "", certificates: [] };

function wanted(now: number, ms = lifetimeMs): RenewalWants {
  return { now, lifetimeMs: ms, names };
}

/** Returns the Secrets' contents after the planned renewal was executed. */
function renew(
  state: ObservedCertificates,
  wants: RenewalWants,
  made: () => string,
): ObservedCertificates {
  const renewal = planRenewal(state, wants);
  if (renewal === null) return state;
  const { ca, kept, signer, lifetime } = renewal;
  const added: readonly ObservedCa[] = ca === null ? [] : [{ id: made(), hasKey: true, ...ca }];
  const caCerts = [...added, ...kept];
  const issuer = signer?.id ?? added[0]?.id ?? assert.fail("no CA signs");
  const issued = renewal.names.map((name) => ({ name, ...lifetime, issuer, lacks: [] }));
  return { ...state, caCerts, certificates: issued.length > 0 ? issued : state.certificates };
}

test("over forty years, clients whose CA bundle is a year old always trust a valid certificate", () => {
  let count = 0;
  const made = (): string => `CA ${++count}`;
  let state = nothing;
  const reported: { readonly at: number; readonly trusted: ReadonlySet<string> }[] = [];
  let renewals = 0;
  for (let now = START; now < START + 40 * 365 * DAY; now += 5 * DAY) {
    const next = renew(state, wanted(now), made);
    if (next.certificates !== state.certificates) renewals += 1;
    state = next;
    reported.push({ at: now, trusted: new Set(state.caCerts.map(({ id }) => id)) });
    const { certificates, caCerts } = state;
    const [certificate] = certificates;
    assert.ok(certificate !== undefined && certificate.notBefore <= now);
    // Expect a third of the certificate's lifetime to be left, minus the gap between reconciles.
    assert.ok(certificate.notAfter - now > lifetimeMs / 3 - 6 * DAY, new Date(now).toISOString());
    const late = reported.findLast(({ at }) => at <= now - 365 * DAY) ?? reported[0];
    assert.ok(late?.trusted.has(certificate.issuer ?? ""), new Date(now).toISOString());
    const signer = caCerts.find(({ id }) => id === certificate.issuer);
    assert.ok((signer?.notAfter ?? 0) >= certificate.notAfter, "it outlives its CA");
    assert.ok(caCerts.length <= 2, "old CAs go");
  }
  assert.ok(count >= 5 && count <= 7, `${count} CAs`);
  assert.ok(renewals >= 240 && renewals <= 260, `${renewals} certificates`);
});

for (const trial of ["24h", "5m"]) {
  test(`clients always trust a valid certificate when the certificate lifetime is raised from a short ${trial}`, () => {
    let count = 0;
    const made = (): string => `CA ${++count}`;
    const trialMs = durationMs(trial);
    const reported = [renew(nothing, wanted(START, trialMs), made)];
    const stepsPerTrial = 10;
    for (let step = 1; step < 45 * stepsPerTrial; step += 1) {
      const now = START + (step * trialMs) / stepsPerTrial;
      const before = reported.at(-1) ?? nothing;
      const state = renew(before, wanted(now, step < stepsPerTrial ? trialMs : lifetimeMs), made);
      reported.push(state);
      const [certificate] = state.certificates;
      assert.ok((certificate?.notAfter ?? 0) - now > trialMs / 5, `expires at step ${step}`);
      // Simulate a client whose CA bundle is out of date by the original certificate lifetime.
      const known = reported[Math.max(0, step - stepsPerTrial)]?.caCerts ?? [];
      assert.ok(
        known.some(({ id }) => id === certificate?.issuer),
        `not trusted at step ${step}`,
      );
    }
    assert.equal(count, 2, "the first CA and its successor");
  });
}

const settled = renew(nothing, wanted(START), () => "first");

function at(days: number, state = settled): string | null {
  return planRenewal(state, { now: START + days * DAY, lifetimeMs, names })?.why ?? null;
}

test("a certificate is renewed when it's due, and for no other reason", () => {
  const certificate = settled.certificates[0] ?? assert.fail("there is one");
  const changed = (changes: object): ObservedCertificates => ({
    ...settled,
    certificates: [{ ...certificate, ...changes }],
  });
  assert.equal(at(0), null);
  assert.equal(at(59), null);
  assert.match(at(61) ?? "", /is due/);
  assert.match(at(1, { ...settled, certificates: [] }) ?? "", /is new/);
  assert.match(at(1, changed({ lacks: ["a.example.com"] })) ?? "", /lacks a\.example\.com/);
  assert.match(at(1, changed({ issuer: null })) ?? "", /isn't trusted/);
  const shorter = planRenewal(settled, { now: START + DAY, lifetimeMs: durationMs("5m"), names });
  assert.match(shorter?.why ?? "", /shortened/);
});

test("if the CA's key is lost, existing certificates are kept until clients know the new CA", () => {
  const [first] = settled.caCerts;
  assert.ok(first !== undefined);
  const lost = { ...settled, caCerts: [{ ...first, hasKey: false }] };
  const renewal = planRenewal(lost, { now: START + DAY, lifetimeMs, names });
  assert.ok(renewal !== null && renewal.ca !== null);
  assert.deepEqual(renewal.names, []);
  assert.deepEqual(renewal.kept, lost.caCerts);
});

test("CAs and certificates that were issued while the clock was ahead are replaced", () => {
  for (const days of [90, 40 * 365]) {
    const ahead = renew(settled, wanted(START + days * DAY), () => "of the future");
    const { caCerts, certificates } = renew(ahead, wanted(START + DAY), () => "right");
    const [certificate] = certificates;
    assert.ok(certificate !== undefined && certificate.notBefore <= START + DAY);
    const signer = caCerts.find(({ id }) => id === certificate.issuer);
    assert.equal(signer?.id, days === 90 ? "first" : "right");
  }
});

test("certificates with a lifetime of minutes are renewed early enough to reach the nodes", () => {
  const minute = 60_000;
  const first = planRenewal(nothing, { now: START, lifetimeMs: durationMs("5m"), names });
  const lifetime = { notBefore: START - minute / 2, notAfter: START + 5 * minute };
  assert.deepEqual(first?.lifetime, lifetime);
  const trialMs = durationMs("5m");
  const state = renew(nothing, wanted(START, trialMs), () => "first");
  assert.equal(planRenewal(state, wanted(START + 1.9 * minute, trialMs)), null);
  assert.match(planRenewal(state, wanted(START + 2 * minute, trialMs))?.why ?? "", /is due/);
});
