/** Reads a stream of Server-Sent Events (WHATWG HTML, §9.2) in bounded memory. */
import { createParser } from "eventsource-parser";
import { ResponseTooLargeError } from "../errors.ts";

export interface ServerEvent {
  /** The `event` field, or "" if there is none. */
  readonly name: string;
  readonly data: string;
}

/**
 * Yields the complete events of `body`. An event that is cut off at the end is dropped.
 *
 * @throws ResponseTooLargeError if more than `charsMax` characters of an event are buffered.
 */
export async function* readServerEvents(
  body: AsyncIterable<Uint8Array>,
  charsMax: number,
): AsyncGenerator<ServerEvent, void, void> {
  const decoder = new TextDecoder();
  const events: ServerEvent[] = [];
  let isTooLarge = false;
  const parser = createParser({
    maxBufferSize: charsMax,
    onEvent: ({ event = "", data }) => {
      isTooLarge ||= data.length > charsMax;
      if (!isTooLarge) events.push({ name: event, data });
    },
    onError: ({ type }) => {
      isTooLarge ||= type === "max-buffer-size-exceeded";
    },
  });
  for await (const bytes of body) {
    parser.feed(decoder.decode(bytes, { stream: true }));
    yield* events.splice(0);
    if (isTooLarge) {
      throw new ResponseTooLargeError(`an event is longer than ${charsMax} characters`);
    }
  }
}
