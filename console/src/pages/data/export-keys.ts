/** Downloads keys in the format of `kv export`. */
import type { ListItem } from "@kvcluster/protocol";
import { formatBytes } from "../../components/formats.ts";
import { type ByteString, showBytes } from "./byte-string.ts";
import { download } from "./download.ts";
import { toLine } from "./json-lines.ts";

/** Maximum size of an export or import. Unlike `kv`, the browser holds it all in memory. */
export const TRANSFER_CHARS_MAX: number = 64 * 1_024 * 1_024;

export function tooLarge(command: string): Error {
  return new Error(
    `This is more than ${formatBytes(TRANSFER_CHARS_MAX)}. Use kv ${command} in a terminal.`,
  );
}

/** @param command the command of `kv` that does the same without a size limit */
export async function exportKeys(
  prefix: ByteString,
  items: AsyncIterable<ListItem>,
  command: string,
): Promise<void> {
  const lines: string[] = [];
  let chars = 0;
  for await (const item of items) {
    const line = toLine(item);
    lines.push(line);
    chars += line.length;
    if (chars > TRANSFER_CHARS_MAX) throw tooLarge(command);
  }
  const name = showBytes(prefix)
    .replace(/[^\w.-]+/g, "-")
    .replace(/^-|-$/g, "");
  download(`${name === "" ? "keys" : name}.jsonl`, lines);
}
