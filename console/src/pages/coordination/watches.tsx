/** The open watches: their clients, keys and members, and whether they keep up. */
import { showWatched } from "@kvcluster/client/health";
import type { ClusterWatches, MemberWatches } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { usePolled } from "../../api/polled.ts";
import { atShard, chosenShard, useShards } from "../../api/shards.ts";
import { formatCount, formatSubject } from "../../components/formats.ts";
import { ShardPicker } from "../../components/shard-picker.tsx";
import { StateLabel } from "../../components/state-label.tsx";
import { route } from "../../route.ts";
import { describeCount } from "./watch-count.ts";

const REFRESH_MS = 5_000;
/** Revisions by which a watch may trail before it counts as lagging. A few are normal. */
const BEHIND_MAX = 1_000;

interface Row {
  readonly client: string;
  readonly issuer: string;
  readonly keys: string;
  readonly member: string;
  readonly watches: number;
  readonly behind: number;
}

function rowsOf({ name, groups }: MemberWatches): readonly Row[] {
  return groups.map((group) => ({
    client: formatSubject(group.subject) || group.issuer,
    issuer: group.issuer,
    keys: showWatched(group),
    member: name,
    watches: group.watches,
    behind: group.behind,
  }));
}

function isLate({ behind }: Row): boolean {
  return behind > BEHIND_MAX;
}

function nameOf({ client, issuer, keys, member }: Row): string {
  return JSON.stringify([client, issuer, keys, member]);
}

/** Lagging watches come first. The others are sorted by name, so that rows don't move. */
function compare(a: Row, b: Row): number {
  return Number(isLate(b)) - Number(isLate(a)) || (nameOf(a) < nameOf(b) ? -1 : 1);
}

export function Watches(): JSX.Element {
  const shards = useShards();
  return (
    <>
      <ShardPicker page={route.value.page} status={shards} />
      <WatchTable key={chosenShard()} hidesEmpty={shards === null} />
    </>
  );
}

function WatchTable({ hidesEmpty }: { hidesEmpty: boolean }): JSX.Element | null {
  const { value } = usePolled<ClusterWatches>(atShard("/v1/cluster/watches"), REFRESH_MS);
  if (value === null) return null;
  const rows = value.members.flatMap(rowsOf).sort(compare);
  if (hidesEmpty && rows.length === 0 && value.silent.length === 0) return null;
  return (
    <section class="leases">
      <div class="head">
        <h2>Watches</h2>
        <span class="dim">{describeCount(value)}</span>
      </div>
      <table class="list">
        <thead>
          <tr>
            <th scope="col">Client</th>
            <th scope="col">Keys</th>
            <th scope="col">State</th>
            <th scope="col" class="num">
              Watches
            </th>
            <th scope="col">Member</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={nameOf(row)}>
              <td>{row.client}</td>
              <td class="mono cut">{row.keys}</td>
              <td>
                {isLate(row) ? (
                  <StateLabel tone="warn" text={`${formatCount(row.behind)} behind`} />
                ) : (
                  <StateLabel tone="ok" text="Live" />
                )}
              </td>
              <td class="num" data-l="Watches">
                {formatCount(row.watches)}
              </td>
              <td data-l="Member">{row.member}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
