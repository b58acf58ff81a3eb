/** Computes the differences between two texts, line by line. Pure. */
import { diffArrays } from "diff";

export interface DiffLine {
  readonly type: "same" | "removed" | "added";
  readonly text: string;
}

/** Limit on changed lines, as diffing is quadratic. Beyond it, both texts are shown whole. */
const CHANGED_LINES_MAX = 4_000;
/** The number of unchanged lines that are shown around a change. */
const CONTEXT_LINES = 3;

/** Returns all lines of both texts, marked as added, removed or unchanged. */
export function diffLines(beforeText: string, afterText: string): DiffLine[] {
  const [before, after] = [beforeText.split("\n"), afterText.split("\n")];
  const changes = diffArrays(before, after, { maxEditLength: CHANGED_LINES_MAX }) ?? [
    { value: before, removed: true, added: false },
    { value: after, removed: false, added: true },
  ];
  return changes.flatMap(({ value, removed, added }) => {
    const type = removed ? "removed" : added ? "added" : "same";
    return value.map((text) => ({ type, text }) as const);
  });
}

/** Keeps the changed lines and a few around them. Omitted lines are replaced by null. */
export function withContext(lines: readonly DiffLine[]): (DiffLine | null)[] {
  const isNear = lines.map(() => false);
  lines.forEach(({ type }, at) => {
    if (type !== "same") isNear.fill(true, Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1);
  });
  return lines.flatMap((line, at) => {
    if (isNear[at] === true) return [line];
    return at === 0 || isNear[at - 1] === true ? [null] : [];
  });
}
