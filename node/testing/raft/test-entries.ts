/** Short constructors of log entries for unit tests. */
import { type Entry, type LogIndex, type Term, toLogIndex, toTerm } from "../../src/raft/index.ts";

export function at(index: number): LogIndex {
  return toLogIndex(index);
}

export function inTerm(term: number): Term {
  return toTerm(term);
}

/** Returns a command entry with `bytes` bytes of data. */
export function entry(index: number, term: number, bytes: number = 1): Entry {
  return {
    index: at(index),
    term: inTerm(term),
    type: "command",
    data: new Uint8Array(bytes),
  };
}
