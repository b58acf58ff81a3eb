/**
 * Validates arguments before anything is sent. A condition or a range bound that is undefined or
 * misspelled would be dropped, which would make a conditional write unconditional. So each method
 * lists its options, and all others are rejected.
 */
import { isUint8Array } from "node:util/types";
import { LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN } from "@kvcluster/protocol";
import { KVClientError } from "./errors.ts";
import type { CallOptions } from "./options.ts";
import { TIMER_MS_MAX } from "./pause.ts";

/** Validates a value. Returns null if it's valid, and otherwise what it must be. */
export type Check = (value: unknown) => string | null;

export type Checks<T> = { readonly [name in Exclude<keyof T, keyof CallOptions>]-?: Check };

export function invalidArgument(message: string): KVClientError {
  return new KVClientError("INVALID_ARGUMENT", { message });
}

/** Describes an invalid argument without quoting keys, values or tokens. */
function describe(value: unknown): string {
  if (typeof value === "string") return value === "" ? '""' : "a string";
  if (typeof value === "object" && value !== null) return "an object";
  return typeof value === "function" ? "a function" : String(value);
}

export function check(name: string, value: unknown, rule: Check): void {
  const expected = rule(value);
  if (expected === null) return;
  throw invalidArgument(`${name} must be ${expected}, got ${describe(value)}`);
}

function ruleOf(expected: string, isValid: (value: unknown) => boolean): Check {
  return (value) => (isValid(value) ? null : expected);
}

/** Rejects lone surrogates, which have no UTF-8 encoding, so distinct keys would collide. */
export const bytesRule: Check = ruleOf(
  "a Uint8Array or a string without half characters (lone surrogates)",
  (value) => (typeof value === "string" ? value.isWellFormed() : isUint8Array(value)),
);

function isWhole(value: unknown, min: number): boolean {
  return Number.isSafeInteger(value) && Number(value) >= min;
}

export const revisionRule: Check = ruleOf("a revision, a whole number of at least 1", (value) =>
  isWhole(value, 1),
);
export const countRule: Check = ruleOf("a whole number of at least 1", (value) =>
  isWhole(value, 1),
);
export const durationRule: Check = ruleOf("a whole number of milliseconds", (value) =>
  isWhole(value, 0),
);
export const ttlRule: Check = (value) =>
  Number.isSafeInteger(value) &&
  Number(value) >= LEASE_TTL_MS_MIN &&
  Number(value) <= LEASE_TTL_MS_MAX
    ? null
    : `a whole number of milliseconds from ${LEASE_TTL_MS_MIN} to ${LEASE_TTL_MS_MAX}`;
export const flagRule: Check = ruleOf("true or false", (value) => typeof value === "boolean");
export const textRule: Check = ruleOf(
  "text that isn't empty",
  (value) => typeof value === "string" && value !== "",
);
export const functionRule: Check = ruleOf("a function", (value) => typeof value === "function");
export const consistencyRule: Check = ruleOf(
  '"linearizable" or "stale"',
  (value) => value === "linearizable" || value === "stale",
);
export const objectRule: Check = ruleOf(
  "an object",
  (value) => typeof value === "object" && value !== null && !Array.isArray(value),
);

/** Rejects unknown fields, and known fields that have invalid values. */
export function checkFields(
  what: string,
  fields: object,
  checks: { readonly [name: string]: Check },
): void {
  check(what, fields, objectRule);
  for (const [name, value] of Object.entries(fields)) {
    const rule = Object.hasOwn(checks, name) ? checks[name] : undefined;
    if (rule === undefined) {
      const known = Object.keys(checks).join(", ");
      throw invalidArgument(`${what}: unknown field ${JSON.stringify(name)}; there are ${known}`);
    }
    check(`${what}: ${name}`, value, rule);
  }
}

/** Validators for `signal` and `timeoutMs`, the only options that may be `undefined`. */
const callChecks: Checks<object> & Record<keyof CallOptions, Check> = {
  signal: ruleOf("an AbortSignal", (value) => value === undefined || value instanceof AbortSignal),
  timeoutMs: ruleOf(
    "a number of milliseconds above 0",
    (value) => value === undefined || (typeof value === "number" && value > 0),
  ),
};

/** Validates a client method's options, and returns just `signal` and `timeoutMs`. */
export function callOptionsOf<T extends CallOptions>(options: T, checks: Checks<T>): CallOptions {
  checkFields("the options", options, { ...checks, ...callChecks });
  const { signal, timeoutMs } = options;
  return {
    ...(signal === undefined ? {} : { signal }),
    ...(timeoutMs === undefined ? {} : { timeoutMs: Math.min(timeoutMs, TIMER_MS_MAX) }),
  };
}
