/** Splits a stream of Server-Sent Events as a node sends them: one line for each field. */
import { ResponseTooLargeError } from "./response-too-large.ts";

export interface ServerEvent {
  readonly name: string;
  readonly data: string;
}

/** @param charsMax longest event @throws ResponseTooLargeError for a longer one */
export async function* readServerEvents(
  body: AsyncIterable<Uint8Array>,
  charsMax: number,
): AsyncGenerator<ServerEvent, void, void> {
  const decoder = new TextDecoder();
  let parts: string[] = [];
  let length = 0;
  for await (const bytes of body) {
    const text = decoder.decode(bytes, { stream: true });
    length += text.length;
    if (length > charsMax) {
      throw new ResponseTooLargeError(`an event is longer than ${charsMax} characters`);
    }
    parts.push(text);
    // The two line breaks at an event's end may come in two pieces.
    if (!text.includes("\n")) continue;
    const blocks = parts.join("").split("\n\n");
    const rest = blocks.pop() ?? "";
    for (const block of blocks) yield toEvent(block);
    parts = [rest];
    length = rest.length;
  }
}

function toEvent(block: string): ServerEvent {
  const fields = new Map(
    block.split("\n").map((line) => {
      const at = line.indexOf(": ");
      return [line.slice(0, at), line.slice(at + 2)] as const;
    }),
  );
  return { name: fields.get("event") ?? "", data: fields.get("data") ?? "" };
}
