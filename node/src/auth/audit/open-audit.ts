/** Opens the configured audit log: a file, stdout, or none. */

import { type AuditExtra, auditOverflowName, auditStart, prefixEnd } from "@kvcluster/protocol";
import type { AuditConfig } from "../../config/index.ts";
import { AuditFile, AuditFileError, type AuditFileOptions, extraBytesMax } from "./audit-file.ts";
import { AuditLog, type AuditLogOptions } from "./audit-log.ts";
import type { AuditOutput } from "./chain-writer.ts";

/** Writes lines to standard output, and resolves when they are written. */
type WriteStdout = (lines: Uint8Array) => Promise<void>;

type Outputs = Pick<AuditLogOptions, "output" | "overflows">;

/** Writes the audit log to stdout, with the node's own log. Each start begins a new chain. */
function stdoutOutputs(write: WriteStdout): Outputs {
  const nothing = async (): Promise<void> => {};
  const output: AuditOutput = {
    end: { sealed: auditStart, unsealed: new Uint8Array(0) },
    missing: null,
    isFull: false,
    roomFor: () => Number.POSITIVE_INFINITY,
    write,
    sync: nothing,
    beginAnother: nothing,
    close: nothing,
  };
  return { output, overflows: new Map() };
}

/**
 * Opens the audit file, and overflow files for reads or rejections.
 * @throws AuditFileError
 */
export async function openAuditFiles(
  options: AuditFileOptions,
  extras: readonly AuditExtra[],
): Promise<Outputs> {
  const output = await AuditFile.open(options);
  const overflows = new Map<AuditExtra, AuditOutput>();
  try {
    for (const extra of extras) {
      const path = auditOverflowName(options.path, extra);
      const fileBytesMax = extraBytesMax(options);
      overflows.set(extra, await AuditFile.open({ ...options, path, fileBytesMax }));
    }
  } catch (error) {
    for (const file of [output, ...overflows.values()]) await file.close();
    throw error;
  }
  return { output, overflows };
}

export { AuditFileError, type AuditLog };

interface AuditPorts
  extends Pick<AuditLogOptions, "node" | "log">,
    Pick<AuditFileOptions, "freeBytesMin"> {
  readonly writeStdout: WriteStdout;
}

/**
 * Opens the audit log.
 * @returns null if none is configured
 * @throws AuditFileError
 */
export async function openAuditLog(
  config: AuditConfig,
  { node, log, freeBytesMin, writeStdout }: AuditPorts,
): Promise<AuditLog | null> {
  const { file: path, whenFull, readPrefixes } = config;
  if (path === "") return null;
  const readRanges = readPrefixes.map((prefix) => {
    const start = Buffer.from(prefix);
    return { start, end: prefixEnd(start) };
  });
  const extras: AuditExtra[] = readRanges.length > 0 ? ["reads", "rejections"] : ["rejections"];
  const outputs =
    path === "-"
      ? stdoutOutputs(writeStdout)
      : await openAuditFiles({ path, ...config, freeBytesMin }, extras);
  return new AuditLog({ ...outputs, node, readRanges, whenFull, nowMs: Date.now, log });
}
