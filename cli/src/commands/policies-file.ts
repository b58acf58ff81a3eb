/** Reads and edits a node's policies file. An edit keeps its format, comments, owner and mode. */
import { existsSync } from "node:fs";
import { open, readFile, realpath, rename, rm, stat } from "node:fs/promises";
import { decoderOf } from "@kvcluster/client/decode";
import { POLICY_FILE_BYTES_MAX, type PolicyFile, policyFileSchema } from "@kvcluster/protocol";
import { type Document, parseDocument } from "yaml";

const decode = decoderOf(policyFileSchema);

/** YAML output options that keep each value on one line, as nodes reject multi-line values. */
const YAML_FORMAT = { lineWidth: 0, blockQuote: false, doubleQuotedAsJSON: true } as const;

interface Parsed {
  readonly document: Document;
  readonly content: PolicyFile;
}

function parse(text: string, what: string): Parsed {
  const document = parseDocument(text);
  const [error] = document.errors;
  const content = error === undefined ? decode(Buffer.from(JSON.stringify(document))) : null;
  if (content !== null && Buffer.byteLength(text) <= POLICY_FILE_BYTES_MAX) {
    return { document, content };
  }
  const why = error?.message.split("\n", 1)[0] ?? "a field is invalid, or it's too large";
  throw new Error(`${what} isn't a valid policies file: ${why}`);
}

/** Reads a policies file. @throws Error if the file is missing or invalid */
export async function readPolicies(path: string): Promise<PolicyFile> {
  return parse(await readFile(path, "utf8"), path).content;
}

/**
 * Replaces the file atomically, or creates it. As in git, the new content is written to a lock
 * file, so that concurrent edits can't undo each other.
 * @throws Error if the file is locked or invalid, or what `edit` throws. Nothing has changed then.
 */
export async function editPolicies(given: string, edit: (file: Parsed) => void): Promise<void> {
  const path = existsSync(given) ? await realpath(given) : given;
  const lockPath = `${path}.lock`;
  const lock = await open(lockPath, "wx", 0o600).catch((cause: unknown) => {
    if (Object(cause).code !== "EEXIST") throw cause;
    throw new Error(`another kv is editing ${path}. If none is, delete ${lockPath}`, { cause });
  });
  try {
    let text = "policies: []\n";
    if (existsSync(path)) {
      text = await readFile(path, "utf8");
      const { uid, gid, mode } = await stat(path);
      await lock.chown(uid, gid);
      await lock.chmod(mode);
    }
    const file = parse(text, path);
    edit(file);
    const edited = path.endsWith(".json")
      ? `${JSON.stringify(file.document, null, 2)}\n`
      : file.document.toString(YAML_FORMAT);
    parse(edited, "the result");
    await lock.writeFile(edited);
    await lock.sync();
    await rename(lockPath, path);
  } catch (error) {
    await rm(lockPath);
    throw error;
  } finally {
    await lock.close();
  }
}
