/** Exports of the audit log. */
import { prefixEnd } from "@kvcluster/protocol";
import type { AuditConfig } from "../../config/index.ts";
import { AuditFile, AuditFileError, type AuditFileSetup } from "./audit-file.ts";
import { AuditLog, type AuditLogSetup } from "./audit-log.ts";
import { auditStdout } from "./audit-stdout.ts";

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
