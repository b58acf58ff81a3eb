/** The number of watches that the members report. Pure. */
import type { ClusterWatches } from "@kvcluster/protocol";
import { formatCount, listNames } from "../../components/formats.ts";

export function describeCount({ members, silent }: ClusterWatches): string {
  const open = formatCount(members.reduce((sum, one) => sum + one.open, 0));
  if (silent.length === 0) return open;
  const names = silent.map(({ name }) => name);
  return `${open}, without those of ${listNames(names)}`;
}
