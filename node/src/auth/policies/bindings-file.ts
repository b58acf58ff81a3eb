/**
 * Keeps a member's bindings in a file. After a restart, it then still enforces those that the store
 * hasn't accepted yet, and all of them while it can't reach shard 0.
 */
import { readFile, rename, writeFile } from "node:fs/promises";
import { Type } from "typebox";
import type { AuthLog } from "../failures.ts";
import type { Verifier } from "../tokens/verifier.ts";
import { type KnownBindings, noBindings } from "./bindings.ts";
import { createChecker } from "./schema-check.ts";

/** Saves the bindings if they have changed. Call it every second. Never rejects. */
export type SaveBindings = () => Promise<void>;

const listSchema = Type.Array(
  Type.Object({ source: Type.String(), match: Type.String(), namespace: Type.String() }),
);
const checker = createChecker(
  Type.Unsafe<KnownBindings>(Type.Object({ stored: listSchema, unsaved: listSchema })),
);

function textOf({ stored, unsaved }: KnownBindings): string {
  return JSON.stringify({ stored, unsaved });
}

/** Loads the file into a verifier. Its directory is missing until the node becomes a member. */
export async function keepBindings(
  verifier: Verifier,
  path: string,
  log: AuthLog,
): Promise<SaveBindings> {
  const report = (error: unknown, verb: string): void => {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return;
    log.warn({ err: error, path }, `can't ${verb} this node's copy of the namespaces' records`);
  };
  let saved: KnownBindings = noBindings;
  try {
    const known: unknown = JSON.parse(await readFile(path, "utf8"));
    if (!checker.isValid(known)) throw new Error(checker.describeError(known));
    verifier.setRules(verifier.rules, known);
    saved = known;
  } catch (error) {
    report(error, "read");
  }
  const write = async (): Promise<void> => {
    const { bindings = noBindings } = verifier.rules;
    if (bindings !== saved && textOf(bindings) !== textOf(saved)) {
      await writeFile(`${path}.new`, textOf(bindings), { mode: 0o600, flush: true });
      await rename(`${path}.new`, path);
    }
    saved = bindings;
  };
  let saving = Promise.resolve();
  const save = (): Promise<void> => {
    saving = saving.then(write).catch((error: unknown) => report(error, "save"));
    return saving;
  };
  await save();
  return save;
}
