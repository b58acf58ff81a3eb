/**
 * Builders for one setting's schema: its type, bounds, default and description. They add two
 * keywords to JSON Schema: `unit`, and `reloads` (the named file is reloaded without a restart).
 */
import Type, {
  type TInteger,
  type TObject,
  type TProperties,
  type TString,
  type TUnsafe,
} from "typebox";

/** Defines a group of related settings. */
export function section<const P extends TProperties>(properties: P): TObject<P> {
  return Type.Object(properties, { additionalProperties: false });
}

interface NumberOptions {
  readonly min: number;
  readonly max: number;
  readonly default: number;
  readonly unit: "ms" | "bytes" | "entries" | "keys" | "count" | "revisions";
}

/** Defines an integer setting with bounds. */
export function number(description: string, options: NumberOptions): TInteger {
  return Type.Integer({
    description,
    minimum: options.min,
    maximum: options.max,
    default: options.default,
    unit: options.unit,
    reloads: false,
  });
}

const KIBIBYTE = 1024;
export const mebibyte: number = KIBIBYTE * KIBIBYTE;
export const gibibyte: number = KIBIBYTE * mebibyte;

/** Defines a setting that is a duration in milliseconds. */
export function milliseconds(
  description: string,
  options: { readonly min: number; readonly max: number; readonly default: number },
): TInteger {
  return number(description, { ...options, unit: "ms" });
}

/** Defines a setting that is a size in bytes. */
export function bytes(
  description: string,
  options: { readonly min: number; readonly max: number; readonly default: number },
): TInteger {
  return number(description, { ...options, unit: "bytes" });
}

/** Defines a string setting. It is required unless it has a `default`. */
export function text(
  description: string,
  options: {
    readonly default?: string;
    readonly pattern?: string;
    readonly reloads?: boolean;
  } = {},
): TString {
  return Type.String({
    description,
    unit: "",
    reloads: options.reloads ?? false,
    minLength: options.default === "" ? 0 : 1,
    maxLength: 4096,
    ...(options.default === undefined ? {} : { default: options.default }),
    ...(options.pattern === undefined ? {} : { pattern: options.pattern }),
  });
}

/** Defines a setting that is one of a fixed set of strings. */
export function oneOf<const T extends string>(
  description: string,
  options: { readonly values: readonly T[]; readonly default: T },
): TUnsafe<T> {
  return Type.Unsafe<T>(
    Type.Union(
      options.values.map((value) => Type.Literal(value)),
      { description, unit: "", reloads: false, default: options.default },
    ),
  );
}
