/** The cluster page, in the order that on-call needs: health, what to do, then the details. */

import {
  type Finding,
  findClusterProblems,
  findShardProblems,
  findSlowness,
  findUnmeasured,
  operatedBy,
  sortFindings,
} from "@kvcluster/client/health";
import type { ClusterStatus, StoreLoad } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import { usePolled } from "../../api/polled.ts";
import { atShard, chosenShard, useShards } from "../../api/shards.ts";
import { clock } from "../../components/countdown.tsx";
import { Findings } from "../../components/finding.tsx";
import { formatCount } from "../../components/formats.ts";
import { Skeleton } from "../../components/lazy.tsx";
import { ShardPicker } from "../../components/shard-picker.tsx";
import { StatusSentence } from "../../components/status-sentence.tsx";
import { route } from "../../route.ts";
import { flagPage } from "../../shell/flags.ts";
import { type Histories, tenuresOf } from "./history.ts";
import { Leadership } from "./leadership.tsx";
import { Load } from "./load.tsx";
import { Members } from "./members.tsx";
import { Shards } from "./shards.tsx";
import { memberRows, summarize } from "./summary.ts";
import { type HistoryRange, ranges, useHistory } from "./use-history.ts";

const REFRESH_MS = 2_000;
const LOAD_REFRESH_MS = 5_000;
const noHistories: Histories = new Map();

function chosenRange(): HistoryRange {
  const wanted = route.value.query.get("range");
  const [first] = ranges;
  if (first === undefined) throw new Error("there is no range");
  return ranges.find(({ name }) => name === wanted) ?? first;
}

export function ClusterPage(): JSX.Element {
  const status = useShards();
  const findings = status === null ? [] : findShardProblems(status);
  const outages = findings.filter(({ severity }) => severity !== "advice");
  return (
    <div class="page">
      <Findings findings={outages} />
      {status === null ? null : <Shards status={status} />}
      <ShardPicker page="cluster" status={status} />
      <Cluster key={chosenShard()} hasOutage={outages.length > 0} />
    </div>
  );
}

/** Polls why the store is slow, and whose speed is unknown. */
function useCauses(): readonly Finding[] {
  const { value, error } = usePolled<StoreLoad>("/v1/load", LOAD_REFRESH_MS);
  if (error !== null) return findUnmeasured([{ name: "the store", why: messageOf(error) }]);
  const causes = value === null ? [] : [...findSlowness(value), ...findUnmeasured(value.silent)];
  return causes.filter(({ severity }) => severity !== "advice");
}

/** Shows the health and members of one shard, or of an unsharded store. */
function Cluster({ hasOutage }: { hasOutage: boolean }): JSX.Element {
  const range = chosenRange();
  const {
    value: status,
    at,
    error,
    refresh,
  } = usePolled<ClusterStatus>(atShard("/v1/cluster"), REFRESH_MS);
  const known = useHistory(range);
  const histories = known?.members ?? noHistories;
  const history = { members: [...histories.values()], silent: known?.silent ?? [] };
  const rows = status === null ? [] : memberRows({ status, history });
  const findings = status === null ? [] : findClusterProblems({ status, history });
  const causes = useCauses();
  const problems = sortFindings([
    ...findings,
    ...causes.filter(({ severity }) => severity === "warning"),
  ]).filter(({ severity }) => severity !== "advice");
  const hasProblem = hasOutage || problems.length > 0;
  useEffect(() => flagPage("cluster", hasProblem), [hasProblem]);
  if (status === null) {
    if (error === null) return <Skeleton />;
    return <StatusSentence tone="bad" sentence={messageOf(error)} />;
  }
  const operated = operatedBy(status.members);
  const tenures = tenuresOf([...histories.values()], clock.value);
  const moment = { nowMs: clock.value, respondedMs: at, error: error && messageOf(error) };
  const keys = Math.max(0, ...Array.from(histories.values(), (one) => one.keys));
  const cause = causes[0]?.message;
  const { tone, sentence } = summarize(status, rows, { tenures, moment, cause });
  const subject = status.shard === undefined || sentence === cause ? "" : `Shard ${status.shard}: `;
  return (
    <>
      <StatusSentence tone={tone} sentence={subject + sentence}>
        <span>
          Revision <b>{formatCount(status.node.revision)}</b>
        </span>
        <span>
          Keys <b>{formatCount(keys)}</b>
        </span>
      </StatusSentence>
      <Findings findings={problems} />
      <Members
        rows={rows}
        operated={operated}
        scheme={status.members[0]?.clientAddress.split("//")[0] ?? "http:"}
        onChanged={refresh}
      />
      <Load histories={histories} range={range} />
      <Leadership {...{ histories, tenures, range }} names={rows.map(({ name }) => name)} />
    </>
  );
}
