/** How well the cluster is protected: certificates, encryption keys, limits and the audit log. */
import { findSecurityProblems, operatedBy } from "@kvcluster/client/health";
import type { ClusterSecurity, ClusterStatus } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import { usePolled } from "../../api/polled.ts";
import { atShard, chosenShard, useShards } from "../../api/shards.ts";
import { Findings } from "../../components/finding.tsx";
import { formatTime } from "../../components/formats.ts";
import { Skeleton } from "../../components/lazy.tsx";
import { ShardPicker } from "../../components/shard-picker.tsx";
import { StatusSentence } from "../../components/status-sentence.tsx";
import { flagPage } from "../../shell/flags.ts";
import { AuditLogs } from "./audit-logs.tsx";
import { Certificates } from "./certificates.tsx";
import { clientUsage } from "./clients.ts";
import { EncryptionKeys } from "./encryption-keys.tsx";
import { Limits } from "./limits.tsx";
import { summarize } from "./summary.ts";

const REFRESH_MS = 5_000;

/** Returns the previous response, which is needed to compute rates. */
function useBefore(value: ClusterSecurity | null): ClusterSecurity | null {
  const known = useRef({ value, before: value });
  if (known.current.value !== value) known.current = { value, before: known.current.value };
  return known.current.before;
}

export function SecurityPage(): JSX.Element {
  return (
    <div class="page security">
      <ShardPicker page="security" status={useShards()} />
      <Security key={chosenShard()} />
    </div>
  );
}

function Security(): JSX.Element {
  const { value: status } = usePolled<ClusterStatus>(atShard("/v1/cluster"), REFRESH_MS);
  const { value, at, error } = usePolled<ClusterSecurity>(
    atShard("/v1/cluster/security"),
    REFRESH_MS,
  );
  const before = useBefore(value);
  const operated = status && operatedBy(status.members);
  const problems = value === null ? [] : findSecurityProblems(value, operated);
  const isFlagged = problems.length > 0;
  useEffect(() => flagPage("security", isFlagged), [isFlagged]);
  if (value === null) {
    if (error === null) return <Skeleton />;
    return <StatusSentence tone="bad" sentence={messageOf(error)} />;
  }
  const stale = `The cluster isn’t responding. Showing its state as of ${formatTime(at)}`;
  const summary =
    error === null ? summarize(value, problems) : ({ tone: "warn", sentence: stale } as const);
  return (
    <>
      <StatusSentence {...summary} />
      <Findings findings={problems} />
      {value.silent.map(({ name, why }) => (
        <p key={name} class="note">
          Couldn’t get the security status of {name}: {why}
        </p>
      ))}
      <div class="pair">
        <Certificates security={value} />
        <EncryptionKeys security={value} />
      </div>
      <Limits clients={clientUsage(value, before)} />
      <AuditLogs members={value.members} />
    </>
  );
}
