/**
 * Shows the state of each member's audit log. Nodes don't serve the entries, because those name the
 * keys of all applications, which the `admin` verb doesn't allow reading.
 */
import type { MemberSecurity } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { formatCount, formatTime } from "../../components/formats.ts";
import { StateLabel } from "../../components/state-label.tsx";

function Row({ member: { name, audit } }: { member: MemberSecurity }): JSX.Element | null {
  if (audit === null) return null;
  const { entries, lost, isFailing, sealed } = audit;
  return (
    <tr>
      <td class="name">{name}</td>
      <td data-l="Last seal">{sealed === null ? "–" : formatTime(Date.parse(sealed.at))}</td>
      <td>
        {isFailing ? (
          <StateLabel tone="bad" text="Can’t be written" />
        ) : lost > 0 ? (
          <StateLabel tone="warn" text="Entries missing" />
        ) : (
          <StateLabel tone="ok" text="Complete" />
        )}
      </td>
      <td class="num" data-l="Entries">
        {formatCount(entries)}
      </td>
      <td class="num" data-l="Lost">
        {formatCount(lost)}
      </td>
      <td class="mono cut dim" title="Keep it elsewhere to prove later that nothing was changed">
        {sealed?.hash ?? "–"}
      </td>
    </tr>
  );
}

export function AuditLogs({ members }: AuditLogsProps): JSX.Element {
  const isOff = members.every(({ audit }) => audit === null);
  return (
    <section class="audit">
      <div class="head">
        <h2>Audit log</h2>
        <span class="dim">{isOff ? "off" : "since each member started"}</span>
      </div>
      {isOff ? (
        <p class="note">
          The audit log is off. Turn it on with <code>audit.file</code>, or on Kubernetes with{" "}
          <code>spec.settings.audit</code>.
        </p>
      ) : (
        <>
          <table class="list">
            <thead>
              <tr>
                <th scope="col">Member</th>
                <th scope="col">Last seal</th>
                <th scope="col">State</th>
                <th scope="col" class="num">
                  Entries
                </th>
                <th scope="col" class="num">
                  Lost
                </th>
                <th scope="col">Hash of the last seal</th>
              </tr>
            </thead>
            <tbody>
              {members
                .toSorted((a, b) => (a.name < b.name ? -1 : 1))
                .map((member) => (
                  <Row key={member.name} member={member} />
                ))}
            </tbody>
          </table>
          <p class="note">
            The entries are in the members’ files. <code>kv audit verify FILE</code> finds lines
            that were changed or removed.
          </p>
        </>
      )}
    </section>
  );
}

interface AuditLogsProps {
  readonly members: readonly MemberSecurity[];
}
