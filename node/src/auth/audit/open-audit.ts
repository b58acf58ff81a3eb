/** Opens the configured audit log: a file, stdout, or none. */

import { write } from "node:fs";
import { promisify } from "node:util";
import { auditStart, prefixEnd } from "@kvcluster/protocol";
import type { AuditConfig } from "../../config/index.ts";
import { AuditFile, AuditFileError, type AuditFileSetup } from "./audit-file.ts";
import { AuditLog, type AuditLogSetup, type AuditOutput } from "./audit-log.ts";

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

/** Writes the audit log to stdout, with the node's own log. Each start begins a new chain. */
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

export { AuditFileError, type AuditLog };

type AuditPorts = Pick<AuditLogSetup, "node" | "log"> & Pick<AuditFileSetup, "freeBytesMin">;

/** @returns null when there is none. @throws AuditFileError */
export async function openAuditLog(
  config: AuditConfig,
  { node, log, freeBytesMin }: AuditPorts,
): Promise<AuditLog | null> {
  const { file: path, whenFull, readPrefixes } = config;
  if (path === "") return null;
  const readRanges = readPrefixes.map((prefix) => {
    const start = Buffer.from(prefix);
    return { start, end: prefixEnd(start) };
  });
  const output =
    path === "-" ? auditStdout() : await AuditFile.open({ path, ...config, freeBytesMin });
  return new AuditLog({ output, node, readRanges, whenFull, nowMs: Date.now, log });
}
