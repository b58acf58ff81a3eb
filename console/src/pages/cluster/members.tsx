/** The table of members, sorted by name. */

import { VOLUME_USED_MAX } from "@kvcluster/client/health";
import type { JSX } from "preact";
import { formatBytes, formatCount, formatMs } from "../../components/formats.ts";
import { StateLabel } from "../../components/state-label.tsx";
import { MemberActions } from "./member-actions.tsx";
import { Membership, type MembershipProps } from "./membership.tsx";
import { canDrain, type MemberRow } from "./summary.ts";

const NONE = "–";

function formatLag(lag: number): string {
  return lag === 1 ? "1 entry" : `${formatCount(lag)} entries`;
}

/** Shows how full the whole volume is. Other programs' files count too, unlike in "Disk used". */
function Volume({ used }: { readonly used: number }): JSX.Element {
  return (
    <>
      {`${Math.floor(100 * used)}% full`}
      <span class={used > VOLUME_USED_MAX ? "gauge warn" : "gauge"}>
        <i style={{ width: `${100 * used}%` }} />
      </span>
    </>
  );
}

export interface MembersProps extends Pick<MembershipProps, "operated" | "scheme"> {
  readonly rows: readonly MemberRow[];
  readonly onChanged: () => void;
}

export function Members({ rows, operated, scheme, onChanged }: MembersProps): JSX.Element {
  const voters = rows.filter(({ role }) => role !== "Learner");
  const responding = voters.filter(({ state }) => state !== "Unreachable");
  return (
    <section class="members">
      <table class="list">
        <thead>
          <tr>
            <th scope="col">Member</th>
            <th scope="col">Role</th>
            <th scope="col">State</th>
            <th scope="col" class="num">
              Lag
            </th>
            <th scope="col" class="num">
              fsync p99
            </th>
            <th scope="col" class="num">
              Disk used
            </th>
            <th scope="col" class="num" title="The whole file system, including other files">
              Volume
            </th>
            <th scope="col" class="num">
              Memory
            </th>
            <th scope="col">Version</th>
            <th scope="col">
              <span class="sr">Actions</span>
            </th>
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={row.name}>
              <td class="name">{row.name}</td>
              <td>{row.role}</td>
              <td>
                <StateLabel tone={row.tone} text={row.state} />
              </td>
              <td class="num" data-l="Lag">
                {row.lag === null ? NONE : formatLag(row.lag)}
              </td>
              <td class={row.state === "Slow disk" ? "num warn" : "num"} data-l="fsync">
                {row.syncMs === null ? NONE : `${formatMs(row.syncMs)} ms`}
              </td>
              <td class="num" data-l="Disk">
                {row.diskBytes === null ? NONE : formatBytes(row.diskBytes)}
              </td>
              <td class="num" data-l="Volume">
                {row.volumeUsed === null ? NONE : <Volume used={row.volumeUsed} />}
              </td>
              <td class="num" data-l="Memory">
                {row.memoryBytes === null ? NONE : formatBytes(row.memoryBytes)}
              </td>
              <td data-l="Version">{row.version ?? NONE}</td>
              <td>
                <MemberActions
                  member={row}
                  voters={voters.length}
                  others={responding.filter((one) => one !== row).length}
                  canDrain={canDrain(row, rows)}
                  canRemove={operated === null}
                  onChanged={onChanged}
                />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <Membership {...{ operated, scheme }} names={rows.map(({ name }) => name)} />
    </section>
  );
}
