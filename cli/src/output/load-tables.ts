/** The tables of `kv top`. Each is a list of rows, the first of which is its header. Pure. */
import {
  formatBytes,
  formatRate,
  type LoadSummary,
  longestStage,
  showClient,
  showKey,
  showWatched,
} from "@kvcluster/client/health";
import type { MemberLoad, Usage } from "@kvcluster/protocol";
import { escapeControls } from "./yaml.ts";

type Table = readonly (readonly string[])[];

function percent(share: number): string {
  return `${Math.round(100 * share) || 0}%`;
}

/** Keeps a key or a subject, which a client chooses, from sending commands to the terminal. */
export function printable(text: string): string {
  return escapeControls(text.replace(/\p{Cc}/gu, (one) => JSON.stringify(one).slice(1, -1)));
}

/** Returns what each node's resources are doing. A tenant's report has none. */
export function resourceTable(members: readonly MemberLoad[]): Table {
  const rows = members
    .toSorted((a, b) => a.shard - b.shard || (a.name < b.name ? -1 : 1))
    .flatMap(({ name, shard, total, periodMs, resources }) => {
      if (resources === undefined) return [];
      const { zone, cpuShare, cpuWaitShare, syncMs, links } = resources;
      const pingMs = links.length === 0 ? null : Math.max(...links.map((one) => one.roundTripMs));
      const times = [syncMs, pingMs].map((ms) => (ms === null ? "-" : `${formatRate(ms)} ms`));
      const rate = formatRate((1000 * total.requests) / periodMs);
      const cpu = [cpuShare, cpuWaitShare].map(percent);
      return [[name, String(shard), zone || "-", rate, ...cpu, ...times]];
    });
  return [["NODE", "SHARD", "ZONE", "REQ/S", "CPU", "CPU WAIT", "SYNC", "PING"], ...rows];
}

/** Returns the busiest clients, prefixes and keys, the slow requests and the late watches. */
export function loadTables(load: LoadSummary): readonly Table[] {
  const usage = <Row extends Usage>(
    title: string,
    rows: readonly Row[],
    nameOf: (row: Row) => string,
  ) => [
    [title, "REQ/S", "BYTES/S", "ROWS/S", "CONFLICTS/S", "TIME"],
    ...rows.map((row) => [
      printable(nameOf(row)) || '""',
      formatRate(row.requests),
      formatBytes(Math.round(row.bytes)),
      formatRate(row.rows),
      formatRate(row.conflicts),
      percent(Math.min(1, row.ms / load.total.ms)),
    ]),
  ];
  const slow = load.slow.map((one) => [
    new Date(one.at).toLocaleTimeString("en-GB"),
    `${formatRate(one.ms)} ms`,
    longestStage(one.stages),
    one.member,
    printable(showClient(one)),
    printable(`${one.kind} ${showKey(one)}`),
  ]);
  const watches = load.watches.map((one) =>
    [showWatched(one), one.subject, one.member, formatRate(one.behind)].map(printable),
  );
  return [
    usage("CLIENT", load.clients, showClient),
    usage("PREFIX", load.prefixes, showKey),
    usage("KEY", load.keys, showKey),
    [["SLOW AT", "TOOK", "MOSTLY IN", "NODE", "CLIENT", "REQUEST"], ...slow],
    [["WATCH", "CLIENT", "NODE", "REVISIONS BEHIND"], ...watches],
  ];
}
