/** Health rules for certificates, clocks, audit logs and encryption keys. */
import type { CertificateInUse, ClusterSecurity, MemberSecurity } from "@kvcluster/protocol";
import { type KeyUse, keyUses } from "./encryption-keys.ts";
import { type Finding, formatCount, kubectl, logsCommand, sortFindings } from "./finding.ts";
import type { Operated } from "./operator-managed.ts";

/** A certificate is reported as expiring once less than this fraction of its lifetime is left. */
const LIFETIME_LEFT_MIN = 0.2;
/** A certificate that is overdue for renewal becomes critical this long before it expires. */
const CRITICAL_MS = 7 * 86_400_000;
/** Clock skew that causes a warning. Measuring can be 2 s off, and tokens tolerate 30 s. */
const CLOCK_SKEW_MS_MAX = 10_000;

export interface CertificateHealth {
  readonly member: string;
  readonly port: CertificateInUse["port"];
  readonly state: "Valid" | "Expires soon" | "Expired" | "Not valid yet" | "Reload failed";
  /** When the certificate expires, in milliseconds since 1970. */
  readonly expiresAt: number;
  /** The time until the certificate expires, by the member's clock. */
  readonly remainingMs: number;
  readonly lifetimeMs: number;
  readonly renewals: number;
}

function stateOf(
  { isStale }: CertificateInUse,
  remainingMs: number,
  lifetimeMs: number,
): CertificateHealth["state"] {
  if (remainingMs > lifetimeMs) return "Not valid yet";
  if (remainingMs < 0) return "Expired";
  if (isStale) return "Reload failed";
  return remainingMs < LIFETIME_LEFT_MIN * lifetimeMs ? "Expires soon" : "Valid";
}

/** Returns the state of all certificates, sorted by member and judged by that member's clock. */
export function certificateHealth({ members }: ClusterSecurity): readonly CertificateHealth[] {
  const sorted = members.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return sorted.flatMap(({ name: member, time, certificates }) =>
    certificates.map((certificate) => {
      const { port, notBefore, notAfter, renewals } = certificate;
      const expiresAt = Date.parse(notAfter);
      const lifetimeMs = expiresAt - Date.parse(notBefore);
      const remainingMs = expiresAt - Date.parse(time);
      const state = stateOf(certificate, remainingMs, lifetimeMs);
      return { member, port, state, expiresAt, remainingMs, lifetimeMs, renewals };
    }),
  );
}

const RELOAD = "The member loads new files without a restart.";
const certificateImpacts = {
  client: "Clients that verify it can't connect to this member.",
  peer: "The member keeps its connections to the others, but can't open new ones.",
} as const;

function findInCertificate(health: CertificateHealth, operated: Operated | null): Finding | null {
  const { member, port, state, expiresAt, remainingMs, lifetimeMs } = health;
  const what = `The ${port} certificate of ${member}`;
  const expiry = new Date(expiresAt).toISOString().replace(/\.\d+/, "");
  const isUrgent = remainingMs < Math.min(CRITICAL_MS, LIFETIME_LEFT_MIN * lifetimeMs);
  const common = {
    severity: isUrgent ? "critical" : "warning",
    runbook: "KVClusterCertificateExpiring",
  } as const;
  switch (state) {
    case "Valid":
      return null;
    case "Not valid yet":
      return {
        severity: "critical",
        message: `${what} isn't valid yet`,
        impact: certificateImpacts[port],
        remedy: `Check the clock of ${member}.`,
        command: "timedatectl status",
      };
    case "Expired":
      return {
        ...common,
        message: `${what} has expired`,
        impact: certificateImpacts[port],
        remedy: `Replace it. ${RELOAD} If it should still be valid, check the clock of ${member}.`,
        command: logsCommand(operated, member),
      };
    case "Reload failed":
      return {
        ...common,
        message: `${member} can't load its new ${port} certificate`,
        impact: `It keeps using the previous one, which expires at ${expiry}.`,
        remedy: "Fix the certificate and key files. The member's log has the error.",
        command: logsCommand(operated, member),
      };
    case "Expires soon":
      return {
        ...common,
        message: `${what} is overdue for renewal`,
        impact: `It expires at ${expiry}.`,
        remedy:
          operated === null ? `Replace it. ${RELOAD}` : "Check why the operator hasn't renewed it.",
        command: kubectl(operated, `describe kvcluster ${operated?.name}`),
      };
  }
}

/** Finds the members whose clocks differ from the median of all clocks. */
function findClockSkew(members: readonly MemberSecurity[]): readonly Finding[] {
  const times = members.map(({ time }) => Date.parse(time)).sort((a, b) => a - b);
  const median = times[Math.floor((times.length - 1) / 2)] ?? 0;
  return members.flatMap(({ name, time }): Finding[] => {
    const aheadMs = Date.parse(time) - median;
    if (Math.abs(aheadMs) <= CLOCK_SKEW_MS_MAX) return [];
    const seconds = formatCount(Math.round(Math.abs(aheadMs) / 1_000));
    const direction = aheadMs > 0 ? "ahead of" : "behind";
    return [
      {
        severity: "warning",
        message: `The clock of ${name} is ${seconds} s ${direction} the others`,
        impact: "It may reject valid tokens and certificates, or accept expired ones.",
        remedy: "Check the time synchronization of its machine.",
        command: "timedatectl status",
      },
    ];
  });
}

function findInAuditLog(member: MemberSecurity, operated: Operated | null): Finding | null {
  const { name, audit } = member;
  if (audit?.isFailing === true) {
    return {
      severity: "critical",
      message: `${name} can't write its audit log`,
      impact:
        "Entries are buffered in memory. When the buffer is full, entries are dropped or " +
        "requests are rejected, depending on audit.whenFull.",
      remedy: "Check whether the volume is full. The member's log has the error.",
      command: logsCommand(operated, name),
      runbook: "KVClusterAuditLogFailing",
    };
  }
  if (audit === null || audit.lost === 0) return null;
  return {
    severity: "warning",
    message: `${formatCount(audit.lost)} entries are missing from the audit log of ${name}`,
    impact: "They were dropped since the member started, so these requests can't be traced.",
    remedy: "Limit the busiest client, record fewer reads, or set audit.whenFull to block.",
    command: "kv audit verify audit.log",
    runbook: "KVClusterAuditEntriesLost",
  };
}

/** Returns the leader's security report. Only it says which member needs which encryption key. */
export function leaderReport({ members }: ClusterSecurity): MemberSecurity | null {
  return members.find(({ values }) => values.encryption !== undefined) ?? null;
}

/** Returns the use of each encryption key, according to the leader if it responded. */
export function clusterKeyUses(security: ClusterSecurity): readonly KeyUse[] {
  const report = leaderReport(security) ?? security.members[0];
  return report === undefined ? [] : keyUses(report.values);
}

function pendingKey({ id, members }: KeyUse): Finding {
  return {
    severity: "advice",
    message: `The new encryption key ${id} isn't in use yet`,
    impact: `It's missing on ${members.join(", ")}, so the previous key stays in use.`,
    remedy: "Add it to the key ring file of these members. They load it without a restart.",
    command: "kv encryption status",
  };
}

/**
 * Returns what is wrong with certificates, clocks, audit logs and keys, the most severe first.
 * @param operated null outside Kubernetes
 */
export function findSecurityProblems(
  security: ClusterSecurity,
  operated: Operated | null,
): readonly Finding[] {
  const { members } = security;
  const pendingKeys = clusterKeyUses(security).filter(({ use }) => use === "next");
  return sortFindings([
    ...certificateHealth(security).flatMap((one) => findInCertificate(one, operated) ?? []),
    ...findClockSkew(members),
    ...members.flatMap((member) => findInAuditLog(member, operated) ?? []),
    ...pendingKeys.map(pendingKey),
  ]);
}
