/**
 * JSON documents with many or large values. Their text is made in pieces, one per time slice:
 * a page of 4 MiB would otherwise hold up the event loop while it's decrypted and encoded.
 */
import type { JsonKey } from "@kvcluster/protocol";
import type { TaskQueue } from "../../../service/index.ts";

/** A JSON document like `T`, but whose items and keys are serialized on demand. */
export type Lazy<T> = T extends JsonKey
  ? () => T
  : T extends object
    ? { readonly [K in keyof T]: Lazy<T[K]> }
    : T;

/** The number of characters at which a piece is complete. */
const PIECE_CHARS = 131_072;

function* textsOf(part: unknown): Generator<string, void> {
  if (typeof part === "function") {
    yield JSON.stringify(part());
  } else if (Array.isArray(part)) {
    yield "[";
    for (const [at, one] of part.entries()) {
      if (at > 0) yield ",";
      yield* textsOf(one);
    }
    yield "]";
  } else if (typeof part === "object" && part !== null) {
    let before = "{";
    for (const [name, value] of Object.entries(part)) {
      yield `${before}${JSON.stringify(name)}:`;
      yield* textsOf(value);
      before = ",";
    }
    yield before === "{" ? "{}" : "}";
  } else {
    yield JSON.stringify(part);
  }
}

/** Serializes `document` as JSON, and returns the encoded pieces. */
export async function jsonPieces<T>(
  document: Lazy<T>,
  queue: TaskQueue,
): Promise<readonly Uint8Array[]> {
  const texts = textsOf(document);
  const pieces: Uint8Array[] = [];
  let isLast = false;
  while (!isLast) {
    const piece = await queue.run(() => {
      let text = "";
      while (!isLast && text.length < PIECE_CHARS) {
        const next = texts.next();
        if (next.done === true) isLast = true;
        else text += next.value;
      }
      return Buffer.from(text);
    });
    pieces.push(piece);
  }
  return pieces;
}
