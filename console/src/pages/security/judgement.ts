/** What is wrong with certificates, clocks, keys and audit logs, as the runbooks have it. Pure. */
import { type KeyUse, keyUses } from "@kvcluster/client/browser";
import type { CertificateInUse, ClusterSecurity, MemberSecurity } from "@kvcluster/protocol";
import type { Finding } from "../../components/finding.tsx";
import { formatCount, formatDuration } from "../../components/formats.ts";
import type { Tone } from "../../components/status-sentence.tsx";

/** As in the alert KVClusterCertificateExpiring: it should have been renewed by then. */
const LIFETIME_LEFT_MIN = 0.2;
/** Answers of other members can take 2 s, and tokens allow 30 s. */
const CLOCK_MS_MAX = 10_000;

export interface CertificateRow {
  readonly member: string;
  readonly port: CertificateInUse["port"];
  readonly tone: Tone;
  readonly state: "Valid" | "Expires soon" | "Expired" | "Not valid yet" | "Not replaced";
  /** Milliseconds since 1970. */
  readonly endsAt: number;
  readonly lifetimeMs: number;
  readonly renewals: number;
}

function stateOf(
  { isStale }: CertificateInUse,
  { fromMs, endsAt, nowMs }: Readonly<Record<"fromMs" | "endsAt" | "nowMs", number>>,
): Pick<CertificateRow, "tone" | "state"> {
  if (nowMs < fromMs) return { tone: "bad", state: "Not valid yet" };
  if (nowMs > endsAt) return { tone: "bad", state: "Expired" };
  if (isStale) return { tone: "warn", state: "Not replaced" };
  const isLate = endsAt - nowMs < LIFETIME_LEFT_MIN * (endsAt - fromMs);
  return isLate ? { tone: "warn", state: "Expires soon" } : { tone: "ok", state: "Valid" };
}

function byName(one: { readonly name: string }, other: { readonly name: string }): number {
  return one.name < other.name ? -1 : 1;
}

/** A node judges certificates by its own clock, so that's the one that counts. */
export function judgeCertificates({ members }: ClusterSecurity): readonly CertificateRow[] {
  return members.toSorted(byName).flatMap(({ name: member, time, certificates }) =>
    certificates.map((certificate) => {
      const { port, notBefore, notAfter, renewals } = certificate;
      const [fromMs, endsAt] = [Date.parse(notBefore), Date.parse(notAfter)];
      const state = stateOf(certificate, { fromMs, endsAt, nowMs: Date.parse(time) });
      return { member, port, ...state, endsAt, lifetimeMs: endsAt - fromMs, renewals };
    }),
  );
}

const portWords = { client: "clients", peer: "other members" } as const;
const portEffects = {
  client: "Clients that check it can’t connect to this member.",
  peer: "This member keeps its connections to the others, but can’t make new ones.",
} as const;

function findInCertificate({ member, port, tone, state, endsAt }: CertificateRow): Finding[] {
  if (tone === "ok") return [];
  const what = `${member}’s certificate for ${portWords[port]}`;
  const logs = `kubectl logs ${member} --tail=100`;
  const replace = "The member loads new files by itself, without a restart.";
  switch (state) {
    case "Not valid yet":
      return [
        {
          tone,
          title: `${what} isn’t valid yet`,
          effect: portEffects[port],
          remedy: "check the clock",
          steps: `If the time has come already, the clock of ${member} is wrong.`,
          command: "timedatectl status",
        },
      ];
    case "Expired":
      return [
        {
          tone,
          title: `${what} has expired`,
          effect: portEffects[port],
          remedy: "replace the certificate",
          steps: `${replace} If it should still be valid, check the clock of ${member}.`,
          command: logs,
        },
      ];
    case "Not replaced":
      return [
        {
          tone,
          title: `${member} can’t use its new certificate for ${portWords[port]}`,
          effect: `The former one is good until ${new Date(endsAt).toLocaleString("en-GB")}.`,
          remedy: "correct the files",
          steps: "The member’s log says what is wrong with them.",
          command: logs,
        },
      ];
    default:
      return [
        {
          tone,
          title: `${what} should have been renewed`,
          effect: "Nobody notices until it expires.",
          remedy: "replace the certificate",
          steps: `${replace} On Kubernetes, see why the operator doesn’t renew it.`,
          command: "kubectl get kvc",
        },
      ];
  }
}

/** How far each clock is ahead of the middle one. */
function findWrongClocks(members: readonly MemberSecurity[]): Finding[] {
  const times = members.map(({ time }) => Date.parse(time)).sort((a, b) => a - b);
  const middle = times[Math.floor((times.length - 1) / 2)] ?? 0;
  return members.flatMap(({ name, time }) => {
    const ahead = Date.parse(time) - middle;
    if (Math.abs(ahead) <= CLOCK_MS_MAX) return [];
    const where = ahead > 0 ? "ahead of" : "behind";
    return [
      {
        tone: "warn",
        title: `The clock of ${name} is ${formatDuration(Math.abs(ahead))} ${where} the others`,
        effect: "Tokens and certificates can be rejected there, or accepted for too long.",
        remedy: "synchronize the clock",
        steps: "Check the time service of its machine.",
        command: "timedatectl status",
      },
    ];
  });
}

function findInAudit({ name, audit }: MemberSecurity): Finding[] {
  if (audit === null) return [];
  const { isFailing, lost } = audit;
  if (isFailing) {
    return [
      {
        tone: "bad",
        title: `${name} can’t write its audit log`,
        effect:
          "Entries wait in memory. Further ones are left out, or requests are rejected: " +
          "audit.whenFull says which.",
        remedy: "make room",
        steps: "Most often, the volume is full. The member’s log has the reason.",
        command: `kubectl logs ${name} --tail=100`,
      },
    ];
  }
  if (lost === 0) return [];
  return [
    {
      tone: "warn",
      title: `${formatCount(lost)} entries are missing in the audit log of ${name}`,
      effect:
        "There was no room for them since it started. Nobody can say who sent these requests.",
      remedy: "limit the busiest client",
      steps: "Or record fewer reads, or set audit.whenFull to block.",
      command: "kv audit verify audit.log",
    },
  ];
}

/** null: the leader didn't respond, and only it knows who needs which key. */
export function leaderOf({ members }: ClusterSecurity): MemberSecurity | null {
  return members.find(({ values }) => values.encryption !== undefined) ?? null;
}

export function keysOf(security: ClusterSecurity): readonly KeyUse[] {
  const telling = leaderOf(security) ?? security.members[0];
  return telling === undefined ? [] : keyUses(telling.values);
}

function findInKeys(security: ClusterSecurity): Finding[] {
  return keysOf(security).flatMap(({ id, use, members }) => {
    if (use !== "next") return [];
    return [
      {
        tone: "warn",
        title: `The new encryption key ${id} isn’t used yet`,
        effect: `${members.join(", ")} can’t decrypt with it. Until then, the former one is used.`,
        remedy: "distribute the key ring",
        steps: "Put it on these members. They load it without a restart.",
        command: "kv keys",
      },
    ];
  });
}

/** The most severe first. */
export function findProblems(security: ClusterSecurity): readonly Finding[] {
  const { members } = security;
  const found = [
    ...judgeCertificates(security).flatMap(findInCertificate),
    ...findWrongClocks(members),
    ...members.flatMap(findInAudit),
    ...findInKeys(security),
  ];
  return found.sort((a, b) => Number(b.tone === "bad") - Number(a.tone === "bad"));
}

function hasPort({ members }: ClusterSecurity, port: CertificateInUse["port"]): boolean {
  return members.every(({ certificates }) => certificates.some((one) => one.port === port));
}

function describeEncryption(security: ClusterSecurity): string {
  const [isForClients, isForMembers] = [hasPort(security, "client"), hasPort(security, "peer")];
  if (isForClients && isForMembers) return "Connections and values are encrypted";
  const rest = isForMembers ? " of clients" : isForClients ? " between members" : "";
  return `Values are encrypted, connections${rest} aren’t`;
}

/** What is encrypted, and how much is wrong. */
export function summarize(
  security: ClusterSecurity,
  findings: readonly Finding[],
): { readonly tone: Tone; readonly sentence: string } {
  const state = describeEncryption(security);
  const [worst] = findings;
  if (worst === undefined) {
    return { tone: hasPort(security, "client") ? "ok" : "warn", sentence: state };
  }
  const count = findings.length === 1 ? "1 warning" : `${findings.length} warnings`;
  return { tone: worst.tone, sentence: `${state}. ${count}` };
}
