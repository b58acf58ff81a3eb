/** An audit log in a temporary directory, with helpers that let tests inspect it. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { auditExtras } from "@kvcluster/protocol";
import { checkAuditFiles } from "../../../cli/src/commands/audit-files.ts";
import type { AuditFileOptions } from "../../src/auth/audit/audit-file.ts";
import { AuditLog, type AuditLogOptions } from "../../src/auth/audit/audit-log.ts";
import type { AuditOutput } from "../../src/auth/audit/chain-writer.ts";
import { openAuditFiles } from "../../src/auth/audit/open-audit.ts";
import type { Actor, AuditEntry } from "../../src/service/index.ts";

export const actor = { identity: { issuer: "here", subject: "anna" }, address: "10.0.0.1" };

export function clientOf(subject: string): Actor {
  return { ...actor, identity: { issuer: "here", subject } };
}

export const rejected: AuditEntry = {
  action: "read",
  about: { keys: ["a"] },
  outcome: "FORBIDDEN",
};

export type Entry = Readonly<Record<string, unknown>>;

/** Returns the audit log's entries about requests. */
export function entriesOf(text: string): readonly Entry[] {
  return text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line))
    .filter(({ audit }) => audit === "request");
}

/** Returns the number of requests that these audit entries represent. */
export function requestsIn(entries: readonly Entry[]): number {
  return entries.reduce((sum, { suppressed = 0 }) => sum + 1 + Number(suppressed), 0);
}

export function putOf(key: string): AuditEntry {
  return {
    action: "put",
    about: { keys: [key] },
    outcome: "OK",
  };
}

export interface TestAudit extends Disposable {
  readonly path: string;
  /** Errors that were logged. */
  readonly errors: string[];
  open(file?: Partial<AuditFileOptions>, log?: Partial<AuditLogOptions>): Promise<AuditLog>;
  make(output: AuditOutput, log?: Partial<AuditLogOptions>): AuditLog;
  /** Opens a log, records puts of these keys, and closes it. */
  write(keys: readonly string[], file?: Partial<AuditFileOptions>): Promise<void>;
  text(): string;
  /** Lists the audit log's files, excluding those of the overflow logs. */
  files(): readonly string[];
  /** Returns the problems that `kv audit verify` finds, without the file path. */
  problems(): Promise<readonly string[]>;
}

export function makeAudit(): TestAudit {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-audit-"));
  const path = join(directory, "audit.log");
  const errors: string[] = [];
  const make: TestAudit["make"] = (output, log) =>
    new AuditLog({
      output,
      overflows: new Map(),
      node: "node-1",
      readRanges: [],
      whenFull: "drop",
      nowMs: Date.now,
      log: { error: (_fields, message) => errors.push(message) },
      ...log,
    });
  const open: TestAudit["open"] = async (file, log) => {
    const setup = { path, fileBytesMax: 2 ** 20, filesMax: 10, freeBytesMin: () => 0, ...file };
    const { output, overflows } = await openAuditFiles(setup, auditExtras);
    return make(output, { overflows, ...log });
  };
  return {
    path,
    errors,
    open,
    make,
    write: async (keys, file) => {
      const log = await open(file);
      for (const key of keys) log.record(actor, putOf(key));
      await log.close();
    },
    text: () => readFileSync(path, "utf8"),
    files: () =>
      readdirSync(directory)
        .filter((name) => !name.includes(".more-"))
        .sort(),
    problems: async () =>
      (await checkAuditFiles(path)).problems.map((problem) =>
        problem.replaceAll(`${directory}/`, ""),
      ),
    [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }),
  };
}
