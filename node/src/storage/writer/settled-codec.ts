/**
 * Settled commands as one array of numbers, because hundreds of small objects cost more to carry
 * over to another thread than to make. Five numbers a command. Used within one process only, so it
 * has no version.
 */
import { fromNumbers, toNumbers } from "../../kv/index.ts";
import type { SettledCommand } from "../../replica/index.ts";

const COLUMNS = 5;

export function packSettled(settled: readonly SettledCommand[]): Float64Array<ArrayBuffer> {
  const packed = new Float64Array(settled.length * COLUMNS);
  let at = 0;
  for (const { sequence, result } of settled) {
    const [type, revision, first, second] = toNumbers(result);
    packed[at] = sequence;
    packed[at + 1] = type;
    packed[at + 2] = revision;
    packed[at + 3] = first;
    packed[at + 4] = second;
    at += COLUMNS;
  }
  return packed;
}

export function unpackSettled(packed: Float64Array): SettledCommand[] {
  const settled: SettledCommand[] = [];
  for (let at = 0; at < packed.length; at += COLUMNS) {
    const [sequence = 0, type = -1, revision = -1, first = 0, second = 0] = packed.subarray(
      at,
      at + COLUMNS,
    );
    settled.push({ sequence, result: fromNumbers([type, revision, first, second]) });
  }
  return settled;
}
