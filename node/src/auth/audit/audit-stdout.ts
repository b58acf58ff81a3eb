/** The audit log among the lines of the node's own log, for whoever collects both. */
import { write } from "node:fs";
import { promisify } from "node:util";
import { auditStart } from "@kvcluster/protocol";
import type { AuditOutput } from "./audit-log.ts";

/**
 * Not `process.stdout`: that makes the pipe non-blocking, also for the node's own log, which then
 * stops the node for 100 ms whenever the pipe is full.
 */
const STANDARD_OUTPUT = 1;
/** A pipe takes up to this in one piece (PIPE_BUF), so that no line of the node's log cuts it. */
const PIECE_BYTES = 4096;
const LINE_BREAK = 0x0a;

const writePart = promisify(write);

/**
 * Whole lines, as many as fit into a piece. A longer line is one by itself.
 * @param batch ends with a line break
 */
export function* piecesOf(batch: Uint8Array): Generator<Uint8Array> {
  for (let from = 0; from < batch.length; ) {
    const last = batch.lastIndexOf(LINE_BREAK, from + PIECE_BYTES - 1);
    const end = last < from ? batch.indexOf(LINE_BREAK, from) : last;
    yield batch.subarray(from, end + 1);
    from = end + 1;
  }
}

/** Each start of a node begins a chain of its own there. */
export function auditStdout(): AuditOutput {
  const nothing = async (): Promise<void> => {};
  return {
    end: { sealed: auditStart, unsealed: new Uint8Array(0) },
    missing: null,
    isFull: false,
    write: async (batch) => {
      for (const piece of piecesOf(batch)) {
        for (let written = 0; written < piece.length; ) {
          written += (await writePart(STANDARD_OUTPUT, piece.subarray(written))).bytesWritten;
        }
      }
    },
    sync: nothing,
    beginAnother: nothing,
    close: nothing,
  };
}
