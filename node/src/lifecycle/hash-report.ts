/** Log lines for replicas whose hashes differ: who agrees, and whose copy is wrong. */
import type { Divergence, HashComparison } from "../replica/index.ts";

type LogLine = readonly [fields: object, message: string];

function hexadecimal(hash: number): string {
  return hash.toString(16).padStart(8, "0");
}

/** Logged by the replica that differs. */
export function describeDivergence({ index, expected, actual }: Divergence): LogLine {
  return [
    { index, majorityHash: hexadecimal(expected), ownHash: hexadecimal(actual) },
    "corrupt: the majority of the voters has another hash; this replica serves nothing any more",
  ];
}

/** Logged by the leader. */
export function describeComparison({ index, majority, members }: HashComparison): LogLine {
  const namesWhere = (isWanted: (report: (typeof members)[number]["report"]) => boolean) =>
    members.filter(({ report }) => isWanted(report)).map(({ name }) => name);
  const silent = namesWhere((report) => report === null);
  if (majority === null) {
    const hashes = members.flatMap(({ name, report }) =>
      report === null ? [] : [[name, hexadecimal(report.hash)]],
    );
    const unconfirmedCopies = namesWhere((report) => report?.isCopy === true);
    return [
      { index, hashes: Object.fromEntries(hashes), unconfirmedCopies, silent },
      "corruption check without a verdict: the hashes differ, and no majority proves one right",
    ];
  }
  const healthy = namesWhere((report) => report?.hash === majority);
  const corrupt = namesWhere((report) => report !== null && report.hash !== majority);
  return [
    { index, healthy, corrupt, silent },
    `corrupt: ${corrupt.join(", ")}; healthy: ${healthy.join(", ")}`,
  ];
}
