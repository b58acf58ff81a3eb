/**
 * Checks a document against a schema of the protocol, and describes any error. It never converts,
 * defaults or removes anything.
 */
import type { JsonSchema } from "@kvcluster/protocol";
import { Compile } from "typebox/compile";

export interface Checker<T> {
  readonly isValid: (document: unknown) => document is T;
  /** Describes the first error and its location; empty if there is none. */
  readonly describeError: (document: unknown) => string;
}

/** Compiles `schema` once; checking is then cheap. */
export function createChecker<T>(schema: JsonSchema<T>): Checker<T> {
  const validator = Compile(schema);
  return {
    isValid: (document): document is T => validator.Check(document),
    describeError: (document) => {
      const [first] = validator.Errors(document);
      if (first === undefined) return "";
      const location = first.instancePath === "" ? "the document" : first.instancePath;
      // A field that `additionalProperties` forbids is reported with the keyword "boolean".
      return `${location} ${first.keyword === "boolean" ? "is not a known field" : first.message}`;
    },
  };
}
