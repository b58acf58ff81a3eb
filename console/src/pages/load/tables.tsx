/** The tables of the load page. */
import {
  formatRate,
  type LoadOrder,
  type LoadSummary,
  showClient,
  showKey,
  showWatched,
} from "@kvcluster/client/health";
import type { MemberLoad, SlowRequest, Usage } from "@kvcluster/protocol";
import type { ComponentChildren, JSX } from "preact";
import { formatBytes, formatMs, formatSubject, formatTime } from "../../components/formats.ts";

const ROWS_MAX = { busiest: 6, recent: 15 } as const;

/** A column's title, its CSS class, and its content for a row. */
type Column<Row> = readonly [string, "num" | "name" | "", (row: Row) => ComponentChildren];

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
}

function Table<Row>({ label, columns, rows }: TableProps<Row>): JSX.Element {
  return (
    <table class="list" aria-label={label}>
      <thead>
        <tr>
          {columns.map(([title, kind]) => (
            <th key={title} scope="col" class={kind}>
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row, rank) => (
          <tr key={rank}>
            {columns.map(([title, kind, render]) => (
              <td key={title} class={kind} data-l={title}>
                {render(row)}
              </td>
            ))}
          </tr>
        ))}
        {rows.length > 0 ? null : (
          <tr>
            <td class="dim" colSpan={columns.length}>
              None
            </td>
          </tr>
        )}
      </tbody>
    </table>
  );
}

function Section<Row>(props: TableProps<Row>): JSX.Element {
  return (
    <section class="load-section">
      <h2>{props.label}</h2>
      <Table {...props} rows={props.rows.slice(0, ROWS_MAX.recent)} />
    </section>
  );
}

function named(text: string): JSX.Element {
  return <span title={text}>{text || "—"}</span>;
}

function percent(share: number): string {
  return `${Math.min(100, Math.round(100 * share) || 0)}%`;
}

interface BusiestProps<Row> {
  readonly title: string;
  readonly rows: readonly Row[];
  readonly total: Usage;
  readonly by: LoadOrder;
  readonly nameOf: (row: Row) => string;
}

export function Busiest<Row extends Usage>(props: BusiestProps<Row>): JSX.Element {
  const { title, rows, total, by, nameOf } = props;
  const measure = by === "time" ? "ms" : by;
  const share = (row: Row): JSX.Element => (
    <span class="load-share" style={{ "--share": percent(row[measure] / total[measure]) }}>
      {percent(row[measure] / total[measure])}
    </span>
  );
  const columns: readonly Column<Row>[] = [
    [title, "name", (row) => named(nameOf(row))],
    ["Requests/s", "num", (row) => formatRate(row.requests)],
    ["Bytes/s", "num", (row) => formatBytes(Math.round(row.bytes))],
    title === "Key"
      ? ["Conflicts/s", "num", (row) => formatRate(row.conflicts)]
      : ["Rows/s", "num", (row) => formatRate(row.rows)],
    [`Share of ${by}`, "num", share],
  ];
  return <Table label={title} columns={columns} rows={rows.slice(0, ROWS_MAX.busiest)} />;
}

export function Nodes({ members }: { readonly members: readonly MemberLoad[] }): JSX.Element {
  const rows = members
    .flatMap(({ name, resources }) => (resources ? [{ name, ...resources }] : []))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const time = (ms: number | null) => (ms === null || ms < 0 ? "—" : `${formatMs(ms)} ms`);
  const columns: readonly Column<(typeof rows)[number]>[] = [
    ["Member", "name", ({ name, zone }) => named(zone ? `${name} (${zone})` : name)],
    ["CPU", "num", (row) => percent(row.cpuShare)],
    ["CPU wait", "num", (row) => percent(row.cpuWaitShare)],
    ["Longest stall", "num", (row) => time(row.loopStallMs)],
    ["Log write", "num", (row) => time(row.syncMs)],
    ["Ping", "num", ({ links }) => time(Math.max(...links.map((one) => one.roundTripMs)))],
  ];
  return <Table label="Members" columns={columns} rows={rows} />;
}

function describeStages({ stages, ms }: SlowRequest): string {
  return Object.entries(stages)
    .filter(([, stageMs]) => stageMs >= ms / 10)
    .sort(([, a], [, b]) => b - a)
    .map(([stage, stageMs]) => `${stage} ${percent(stageMs / ms)}`)
    .join(", ");
}

export function SlowRequests({ requests }: { requests: LoadSummary["slow"] }): JSX.Element {
  const columns: readonly Column<(typeof requests)[number]>[] = [
    ["Time", "", (row) => formatTime(row.at)],
    ["Client", "name", (row) => named(formatSubject(showClient(row)))],
    ["Request", "", ({ kind, code }) => (code === "OK" ? kind : `${kind}: ${code}`)],
    ["Key", "name", (row) => named(showKey(row))],
    ["Took", "num", (row) => `${formatMs(row.ms)} ms`],
    ["Stages", "", describeStages],
    ["Member", "", (row) => row.member],
  ];
  return <Section label="Slow requests" columns={columns} rows={requests} />;
}

export function LateWatches({ watches }: { watches: LoadSummary["watches"] }): JSX.Element {
  const columns: readonly Column<(typeof watches)[number]>[] = [
    ["Keys", "name", (row) => named(showWatched(row))],
    ["Client", "name", (row) => named(formatSubject(row.subject))],
    ["Revisions behind", "num", (row) => formatRate(row.behind)],
    ["Member", "", (row) => row.member],
  ];
  return <Section label="Watches that are behind" columns={columns} rows={watches} />;
}
