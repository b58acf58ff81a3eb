/**
 * Generates test calls with one invalid argument each. A test wraps each valid argument in a `Slot`
 * that names its type, and each is replaced in turn by the invalid values of that type.
 */

/** An argument, or a field of one, that a caller can get wrong. */
export class Slot<Kind extends string> {
  readonly kind: Kind;
  readonly usable: unknown;
  constructor(kind: Kind, usable: unknown) {
    this.kind = kind;
    this.usable = usable;
  }
}

export interface Variation {
  readonly title: string;
  readonly args: readonly unknown[];
}

type Fill = (slot: Slot<string>) => unknown;

function fill(part: unknown, fillSlot: Fill): unknown {
  if (part instanceof Slot) return fillSlot(part);
  if (Array.isArray(part)) return part.map((one) => fill(one, fillSlot));
  if (typeof part !== "object" || part === null) return part;
  return Object.fromEntries(Object.entries(part).map(([name, one]) => [name, fill(one, fillSlot)]));
}

function slotsOf(part: unknown): Slot<string>[] {
  if (part instanceof Slot) return [part];
  return typeof part === "object" && part !== null ? Object.values(part).flatMap(slotsOf) : [];
}

export function usableArguments(args: readonly unknown[]): readonly unknown[] {
  return args.map((arg) => fill(arg, ({ usable }) => usable));
}

/** Returns copies of a call's arguments, each with one argument replaced by an invalid value. */
export function vary<Kind extends string>(
  args: readonly unknown[],
  unusable: Readonly<Record<Kind, readonly unknown[]>>,
): Variation[] {
  const values: Readonly<Record<string, readonly unknown[]>> = unusable;
  return slotsOf(args).flatMap((slot) =>
    (values[slot.kind] ?? []).map((value) => ({
      title: `${slot.kind} ${typeof value} ${String(value)}`,
      args: args.map((arg) => fill(arg, (one) => (one === slot ? value : one.usable))),
    })),
  );
}
