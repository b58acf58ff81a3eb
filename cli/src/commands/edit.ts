/** `kv edit`: opens a value in an editor, and writes it back unless the key has changed. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Entry, KVStoreClient } from "@kvcluster/client";
import { KVClientError, textOf } from "@kvcluster/client/internal";
import type { Command } from "commander";
import { ConditionFailedError, UsageError } from "../exit-codes.ts";
import { printDiff } from "../output/print-diff.ts";
import { actionOf, type Session } from "../session.ts";
import type { CliStreams } from "../streams.ts";

/**
 * Returns a value as text.
 * @throws UsageError for bytes that an editor would damage
 */
function editableText(entry: Entry | null): string {
  const text = entry === null ? "" : textOf(entry.value);
  if (text !== null) return text;
  throw new UsageError("the value isn't text: save it with kv get, and write it with kv put KEY -");
}

/** Runs the editor through the shell, because EDITOR may have arguments, as in `code --wait`. */
async function runEditor(path: string, env: Readonly<NodeJS.ProcessEnv>): Promise<void> {
  const editor = env["VISUAL"] ?? env["EDITOR"] ?? "vi";
  const child = spawn("sh", ["-c", `${editor} "$1"`, "sh", path], { stdio: "inherit", env });
  const [code] = await once(child, "exit");
  if (code !== 0) throw new Error(`${editor} exited with ${code}; nothing was changed`);
}

/** Removes the final line break that editors add, unless the original value had one. */
function withoutAddedBreak(before: string, after: string): string {
  if (before.endsWith("\n")) return after;
  return after.replace(before.endsWith("\r") ? /\n$/ : /\r?\n$/, "");
}

/**
 * Reads the file that the editor saved.
 * @throws Error if it isn't valid UTF-8
 */
async function readText(path: string): Promise<string> {
  const text = textOf(await readFile(path));
  if (text !== null) return text;
  throw new Error("the editor didn't save UTF-8; nothing was changed");
}

/** Writes the edited value. Returns null if another client has changed the key. */
async function store(
  client: KVStoreClient,
  key: string,
  { before, text }: { readonly before: Entry | null; readonly text: string },
): Promise<number | null> {
  const condition =
    before === null ? { ifAbsent: true } : { ifRevision: before.modRevision, lease: "kept" };
  try {
    return (await client.set(key, text, condition)).revision;
  } catch (error) {
    if (error instanceof KVClientError && error.code === "CONDITION_FAILED") return null;
    throw error;
  }
}

async function edit(session: Session, [key = ""]: readonly string[]): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "kv-edit-"));
  const path = join(directory, key.replace(/[^\w.-]+/g, "-").slice(-100) || "value");
  let isKept = false;
  try {
    await session.withClient(async (client) => {
      const before = await client.get(key);
      const text = editableText(before);
      await writeFile(path, text, { mode: 0o600 });
      await runEditor(path, session.streams.env);
      isKept = true;
      const edited = withoutAddedBreak(text, await readText(path));
      if (edited === text) {
        isKept = false;
        return await session.note("nothing was changed");
      }
      const revision = await store(client, key, { before, text: edited });
      if (revision === null) {
        const now = await client.get(key);
        await session.note(`${key} was changed meanwhile:`);
        await printDiff(session, text, now === null ? null : textOf(now.value));
        throw new ConditionFailedError(
          "nothing was overwritten; edit the key again to reapply your change",
        );
      }
      isKept = false;
      const verb = before === null ? "created" : "updated";
      await session.print({ key, revision }, `${verb} at revision ${revision}`);
    });
  } finally {
    if (isKept) await session.note(`your text is in ${path}`);
    else await rm(directory, { recursive: true });
  }
}

export function addEditCommand(program: Command, streams: CliStreams): void {
  program
    .command("edit <key>")
    .description("edit a value in $EDITOR; a concurrent change is shown, never overwritten")
    .addHelpText("after", "\nExample:\n  EDITOR=nano kv edit app/config.json")
    .action(actionOf(streams, edit));
}
