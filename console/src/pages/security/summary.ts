/** The headline of the security page. */
import type { Finding } from "@kvcluster/client/health";
import type { CertificateInUse, ClusterSecurity } from "@kvcluster/protocol";
import type { Tone } from "../../components/status-sentence.tsx";

function hasPort({ members }: ClusterSecurity, port: CertificateInUse["port"]): boolean {
  return members.every(({ certificates }) => certificates.some((one) => one.port === port));
}

function describeEncryption(security: ClusterSecurity): string {
  const [isForClients, isForMembers] = [hasPort(security, "client"), hasPort(security, "peer")];
  if (isForClients && isForMembers) return "Connections and values are encrypted";
  const rest = isForMembers ? " of clients" : isForClients ? " between members" : "";
  return `Values are encrypted, connections${rest} aren’t`;
}

/** Returns the headline: what is encrypted, and how many findings there are. */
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
  return { tone: worst.severity === "critical" ? "bad" : "warn", sentence: `${state}. ${count}` };
}
