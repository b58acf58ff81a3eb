/**
 * Builders for one field's schema: type, bounds, default, description and CEL validation rules.
 * Every list, map and string has a maximum size, from which the API server estimates CEL's cost.
 */
import Type, {
  type TArray,
  type TBoolean,
  type TInteger,
  type TSchema,
  type TString,
  type TUnsafe,
} from "typebox";

/** A CEL rule and its error message, which should explain the fix. */
export interface Rule {
  readonly rule: string;
  readonly message: string;
}

interface Rules {
  readonly rules?: readonly Rule[];
}

interface WithRules {
  readonly "x-kubernetes-validations"?: readonly Rule[];
}

/** Returns CEL rules as a schema's `x-kubernetes-validations` keyword. */
export function checked(rules: readonly Rule[] | undefined): WithRules {
  return rules === undefined ? {} : { "x-kubernetes-validations": rules };
}

/** Returns the schema of a string of at most `max` characters. */
export function text(
  description: string,
  options: Rules & { readonly max: number; readonly min?: number; readonly default?: string },
): TString {
  return Type.String({
    description,
    minLength: options.min ?? 1,
    maxLength: options.max,
    ...(options.default === undefined ? {} : { default: options.default }),
    ...checked(options.rules),
  });
}

/** Returns the schema of a string enum. */
export function oneOf<const T extends string>(
  description: string,
  options: { readonly values: readonly T[]; readonly default?: T },
): TUnsafe<T> {
  return Type.Unsafe<T>(
    Type.Union(
      options.values.map((value) => Type.Literal(value)),
      { description, ...(options.default === undefined ? {} : { default: options.default }) },
    ),
  );
}

export function flag(description: string, preset: boolean): TBoolean {
  return Type.Boolean({ description, default: preset });
}

/** Returns the schema of a bounded integer. */
export function whole(
  description: string,
  options: { readonly min: number; readonly max: number; readonly default: number },
): TInteger {
  return Type.Integer({
    description,
    minimum: options.min,
    maximum: options.max,
    default: options.default,
  });
}

/** The name of a field that uniquely identifies the items of a list. */
type ListKey = "name" | "type" | "prefix";

/**
 * For an optional object that means the same when it's empty as when it's absent. Server-side apply
 * leaves null when it removes an object's last field, and the API server would reject that.
 */
export const emptiable: { readonly nullable: true } = { nullable: true };

/**
 * Returns a list's schema. `unique` is `set` or the key field. Without it, the list is atomic. A
 * required list must be atomic, because server-side apply removes a keyed list with its last item.
 */
export function list<T extends TSchema>(
  items: T,
  options: Rules & {
    readonly description: string;
    readonly max: number;
    readonly min?: number;
    readonly default?: readonly never[];
    readonly unique?: "value" | ListKey;
  },
): TArray<T> {
  return Type.Array(items, {
    description: options.description,
    maxItems: options.max,
    ...(options.min === undefined ? {} : { minItems: options.min }),
    ...(options.default === undefined ? {} : { default: options.default }),
    ...uniqueness(options.unique),
    ...checked(options.rules),
  });
}

function uniqueness(by: "value" | ListKey | undefined): Readonly<Record<string, unknown>> {
  if (by === undefined) return { "x-kubernetes-list-type": "atomic" };
  if (by === "value") return { "x-kubernetes-list-type": "set" };
  return { "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": [by] };
}

/** Returns the schema of a map from strings to strings. */
export function textMap(
  description: string,
  options: Rules & {
    readonly valueMax: number;
    readonly max: number;
    readonly default?: Readonly<Record<string, never>>;
  },
): TUnsafe<Readonly<Record<string, string>>> {
  return Type.Unsafe<Readonly<Record<string, string>>>(
    Type.Record(Type.String(), Type.String({ maxLength: options.valueMax }), {
      description,
      maxProperties: options.max,
      ...(options.default === undefined ? emptiable : { default: options.default }),
      ...checked(options.rules),
    }),
  );
}

/** Returns the schema of an embedded Kubernetes type, which is passed on without validation. */
export function opaque(description: string): TUnsafe<Readonly<Record<string, unknown>>> {
  return Type.Unsafe<Readonly<Record<string, unknown>>>({
    type: "object",
    description,
    "x-kubernetes-preserve-unknown-fields": true,
    // Otherwise server-side apply couldn't change it to `{}`, which differs from leaving it out.
    "x-kubernetes-map-type": "atomic",
  });
}

/** A named Kubernetes value that the CRD embeds: an `EnvVar`, `Volume` or `Container`. */
type NamedPiece = { readonly name: string } & Readonly<Record<string, unknown>>;

/** Returns the schema of a named Kubernetes type, of which CEL rules can see only `name`. */
export function namedPiece(description: string, rules?: readonly Rule[]): TUnsafe<NamedPiece> {
  return Type.Unsafe<NamedPiece>(
    Type.Object(
      { name: text("Its name.", { max: 253 }) },
      { description, "x-kubernetes-preserve-unknown-fields": true, ...checked(rules) },
    ),
  );
}

/** Returns the schema of resource quantities. A bare number (`cpu: 2`) is decoded as a string. */
export function quantityMap(description: string): TUnsafe<Readonly<Record<string, string>>> {
  return Type.Unsafe<Readonly<Record<string, string>>>({
    type: "object",
    description,
    maxProperties: 16,
    ...emptiable,
    patternProperties: {
      "^.*$": {
        anyOf: [{ type: "integer" }, { type: "string" }],
        "x-kubernetes-int-or-string": true,
        maxLength: 32,
      },
    },
    ...checked([
      {
        rule: "self.all(k, isQuantity(string(self[k])))",
        message: "each value must be a quantity such as 500m, 2 or 1Gi",
      },
    ]),
  });
}

const reservedLabels = ["name", "instance", "managed-by"].map(
  (word) => `app.kubernetes.io/${word}`,
);

/** Returns the schema of labels that a user adds to a child object. */
export function labels(description: string): TUnsafe<Readonly<Record<string, string>>> {
  return textMap(description, {
    valueMax: 63,
    max: 32,
    default: {},
    rules: [
      {
        rule:
          "self.all(k, !format.qualifiedName().validate(k).hasValue() && " +
          "!format.labelValue().validate(self[k]).hasValue())",
        message:
          "keys must be label names such as team or example.com/team, values of at most 63 " +
          "letters, digits, '-', '_' and '.'",
      },
      {
        rule: `self.all(k, !k.startsWith('kvcluster.io/') && !(k in [${reservedLabels
          .map((label) => `'${label}'`)
          .join(", ")}]))`,
        message:
          "choose other keys: kvcluster.io/* and app.kubernetes.io/name, instance and managed-by " +
          "are set by the operator",
      },
    ],
  });
}

/** Returns the schema of annotations that a user adds to a child object. */
export function annotations(description: string): TUnsafe<Readonly<Record<string, string>>> {
  return textMap(description, {
    valueMax: 16_384,
    max: 32,
    default: {},
    rules: [
      {
        rule: "self.all(k, !format.qualifiedName().validate(k.lowerAscii()).hasValue())",
        message: "keys must be annotation names such as example.com/owner",
      },
      {
        rule: "self.all(k, !k.startsWith('kvcluster.io/'))",
        message: "choose other keys: kvcluster.io/* are set by the operator",
      },
    ],
  });
}

/** Returns the schema of a Kubernetes object's name. */
export function objectName(description: string): TString {
  return text(description, {
    max: 253,
    rules: [
      {
        rule: "!format.dns1123Subdomain().validate(self).hasValue()",
        message:
          "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and " +
          "ending with a letter or digit",
      },
    ],
  });
}

/** Returns the schema of a string in a status, which may be empty. */
export function string(description: string, max = 253): TString {
  return Type.String({ description, maxLength: max });
}

export function count(description: string): TInteger {
  return Type.Integer({ description, minimum: 0 });
}

export function time(description: string): TString {
  return Type.String({ description, format: "date-time", maxLength: 64 });
}
