/** What changed between two texts, line by line. Pure. */
import { diffArrays } from "diff";

export interface DiffLine {
  readonly type: "same" | "removed" | "added";
  readonly text: string;
}

/** The search takes the square of it. What differs more is shown as a whole. */
const CHANGED_LINES_MAX = 4_000;
/** Unchanged lines around a change. */
const CONTEXT_LINES = 3;

/** All lines of both texts. */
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

/** Changes with a few lines around them. null stands for lines that were left out. */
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
