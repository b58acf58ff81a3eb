/** An audit log in a directory of its own, and what a test wants to see of it. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkAuditFiles } from "../../../cli/src/commands/audit-files.ts";
import { AuditFile, type AuditFileSetup } from "../../src/auth/audit/audit-file.ts";
import { AuditLog, type AuditLogSetup, type AuditOutput } from "../../src/auth/audit/audit-log.ts";
import type { AuditEntry } from "../../src/service/index.ts";

export const actor = { identity: { issuer: "here", subject: "anna" }, address: "10.0.0.1" };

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
  open(file?: Partial<AuditFileSetup>, log?: Partial<AuditLogSetup>): Promise<AuditLog>;
  make(output: AuditOutput, log?: Partial<AuditLogSetup>): AuditLog;
  /** Opens a log, records puts of these keys, and closes it. */
  write(keys: readonly string[], file?: Partial<AuditFileSetup>): Promise<void>;
  text(): string;
  files(): readonly string[];
  /** What `kv audit verify` finds wrong, without the path. */
  problems(): Promise<readonly string[]>;
}

export function makeAudit(): TestAudit {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-audit-"));
  const path = join(directory, "audit.log");
  const errors: string[] = [];
  const make: TestAudit["make"] = (output, log) =>
    new AuditLog({
      output,
      node: "node-1",
      readRanges: [],
      whenFull: "drop",
      nowMs: Date.now,
      log: { info: () => undefined, error: (_fields, message) => errors.push(message) },
      ...log,
    });
  const open: TestAudit["open"] = async (file, log) => {
    const setup = { path, fileBytesMax: 2 ** 20, filesMax: 10, freeBytesMin: () => 0, ...file };
    return make(await AuditFile.open(setup), log);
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
    files: () => readdirSync(directory).sort(),
    problems: async () =>
      (await checkAuditFiles(path)).problems.map((problem) =>
        problem.replaceAll(`${directory}/`, ""),
      ),
    [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }),
  };
}
