/** Tracks which pages have a problem, so that the navigation bar can highlight them. */
import { type Signal, signal } from "@preact/signals";

/** The names of the pages that are marked as needing attention. */
export const flags: Signal<ReadonlySet<string>> = signal(new Set<string>());

export function flagPage(page: string, isFlagged: boolean): void {
  if (flags.value.has(page) === isFlagged) return;
  const next = new Set(flags.value);
  if (isFlagged) next.add(page);
  else next.delete(page);
  flags.value = next;
}
