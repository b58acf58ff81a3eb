/** Shows the keys that values are encrypted with, and the progress of a rotation. */
import {
  clusterKeyUses,
  describeRotation,
  type KeyUse,
  leaderReport,
} from "@kvcluster/client/health";
import type { ClusterSecurity, ValueEncryption } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { listNames } from "../../components/formats.ts";
import { StateLabel } from "../../components/state-label.tsx";

function Use({ use, members }: KeyUse): JSX.Element {
  switch (use) {
    case "active":
      return <StateLabel tone="ok" text="Encrypts new values" />;
    case "next":
      return <StateLabel tone="warn" text={`Waits for ${listNames(members)}`} />;
    case "needed":
      return <>Needed by {listNames(members)}</>;
    case "unused":
      return <>Can be deleted</>;
  }
}

function Rotation({ values }: { values: ValueEncryption }): JSX.Element | null {
  const text = describeRotation(values);
  if (text === null) return null;
  const { reencryptedKeys = 0, historyRevision = null } = values.encryption ?? {};
  const share = historyRevision === null ? (reencryptedKeys ?? 0) / Math.max(1, values.keys) : 1;
  return (
    <p class="rotation">
      <span class="gauge">
        <i style={{ width: `${100 * Math.min(1, share)}%` }} />
      </span>
      {text}
    </p>
  );
}

export function EncryptionKeys({ security }: { security: ClusterSecurity }): JSX.Element {
  const leader = leaderReport(security);
  return (
    <section>
      <div class="head">
        <h2>Encryption keys</h2>
        <span class="dim">of stored values</span>
      </div>
      <table>
        <thead>
          <tr>
            <th scope="col">Key</th>
            <th scope="col">Use</th>
          </tr>
        </thead>
        <tbody>
          {clusterKeyUses(security).map((key) => (
            <tr key={key.id}>
              <td class="mono cut" title={key.id}>
                {key.id}
              </td>
              <td>
                <Use {...key} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {leader === null ? null : <Rotation values={leader.values} />}
    </section>
  );
}
