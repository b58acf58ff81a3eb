/**
 * Arithmetic on log indexes and terms that keeps their brands. Goes through the checking
 * constructors of types.ts, the only place that may cast.
 */
import { type LogIndex, type Term, toLogIndex, toTerm } from "../types.ts";

export function indexAfter(index: LogIndex): LogIndex {
  return toLogIndex(index + 1);
}

export function indexBefore(index: LogIndex): LogIndex {
  return toLogIndex(index - 1);
}

export function termAfter(term: Term): Term {
  return toTerm(term + 1);
}

export function lowerIndex(a: LogIndex, b: LogIndex): LogIndex {
  return a < b ? a : b;
}

export function higherIndex(a: LogIndex, b: LogIndex): LogIndex {
  return a > b ? a : b;
}
