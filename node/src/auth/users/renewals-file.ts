/**
 * Keeps the renewals of login tokens in a file, for when all nodes restart at once. The file has no
 * secrets. Losing it only makes clients log in again, so no failure here stops the node.
 */
import { readFile, rename, writeFile } from "node:fs/promises";
import { renewalPageSchema } from "../../service/index.ts";
import type { AuthLog } from "../failures.ts";
import { createChecker } from "../policies/schema-check.ts";
import { RENEWALS_MAX, type Renewals } from "./renewals.ts";

/** Delay before saving, so that changes in quick succession share one write. */
const SAVE_DELAY_MS = 250;
/** The next save is delayed by this multiple of the time that encoding the last one took. */
const PAUSE_FACTOR = 200;

/** Saves any unsaved renewals, and then stops saving. */
export type StopSaving = () => Promise<void>;

interface FileOptions {
  readonly path: string;
  readonly log: AuthLog;
  readonly nowMs: () => number;
}

async function load(renewals: Renewals, { path, log, nowMs }: FileOptions): Promise<void> {
  try {
    const page: unknown = JSON.parse(await readFile(path, "utf8"));
    const checker = createChecker(renewalPageSchema);
    if (!checker.isValid(page)) throw new Error(checker.describeError(page));
    renewals.merge(page.renewals, nowMs());
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return;
    log.warn({ err: error, path }, "can't read the saved logins: users may have to log in again");
  }
}

/** Loads the file into `renewals`, and saves their changes from now on. */
export async function keepRenewals(renewals: Renewals, options: FileOptions): Promise<StopSaving> {
  const { path, log } = options;
  await load(renewals, options);
  let timer: NodeJS.Timeout | null = null;
  let delayMs = SAVE_DELAY_MS;
  let saving = Promise.resolve();
  const write = async (): Promise<void> => {
    timer = null;
    const startedMs = performance.now();
    const text = JSON.stringify(renewals.since("", RENEWALS_MAX));
    delayMs = SAVE_DELAY_MS + PAUSE_FACTOR * (performance.now() - startedMs);
    try {
      await writeFile(`${path}.new`, text, { mode: 0o600, flush: true });
      await rename(`${path}.new`, path);
    } catch (error) {
      log.warn({ err: error, path }, "can't save the logins: a restart of all nodes may end them");
    }
  };
  const save = (): void => {
    saving = saving.then(write);
  };
  renewals.onChange = () => {
    timer ??= setTimeout(save, delayMs).unref();
  };
  return async () => {
    renewals.onChange = () => undefined;
    if (timer !== null) {
      clearTimeout(timer);
      save();
    }
    await saving;
  };
}
