/** Parses a watch stream into events. Its JSON lines can be split anywhere by the network. */
import { at, textOf } from "./decode-json.ts";
import { KubeError } from "./kube-error.ts";

export interface WatchEvent {
  /** The event's type: `ADDED`, `MODIFIED`, `DELETED`, `BOOKMARK` or `ERROR`. */
  readonly type: string;
  readonly object: unknown;
}

/** The longest line of a watch stream. etcd limits objects to 1.5 MiB, so more is an error. */
const LINE_CHARACTERS_MAX = 16 * 1024 * 1024;

/**
 * Yields a watch's events.
 * @throws KubeError malformed, and any error of the stream
 */
export async function* watchEvents(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<WatchEvent, void, undefined> {
  const decoder = new TextDecoder("utf-8", { fatal: false });
  let pending = "";
  for await (const chunk of chunks) {
    const lines = (pending + decoder.decode(chunk, { stream: true })).split("\n");
    pending = lines.pop() ?? "";
    if (pending.length > LINE_CHARACTERS_MAX) {
      throw new KubeError("malformed", `a watch sent a line of over ${LINE_CHARACTERS_MAX}`);
    }
    for (const line of lines) if (line.trim() !== "") yield parse(line);
  }
}

function parse(line: string): WatchEvent {
  try {
    const event: unknown = JSON.parse(line);
    return { type: textOf(at(event, "type")) ?? "", object: at(event, "object") };
  } catch {
    // Don't quote the line, which may be huge. The caller only needs to reopen the watch.
    throw new KubeError("malformed", `a watch sent ${line.length} characters of invalid JSON`);
  }
}
