/**
 * Asks another member about itself, at the address that clients use. An administrator may have
 * pointed that address anywhere, so the request carries nothing but a token for this one question,
 * and the answer is bounded and checked like a stranger's.
 */
import type { JsonSchema } from "@kvcluster/protocol";
import { Compile } from "typebox/compile";
import type { MemberAddress } from "../../service/index.ts";

/** Members that are slower count as silent: the others' figures shouldn't wait. */
const silenceMs = 2_000;
/** Several times the longest history. */
export const answerBytesMax: number = 1024 * 1024;

/** `fetch` says why only in the cause, which has no words when a name has several addresses. */
const describe = (error: unknown): string => {
  if (!(error instanceof Error)) return String(error);
  const cause = error.cause instanceof Error ? error.cause : error;
  return cause.message || String(Reflect.get(cause, "code"));
};

async function readJson(answer: Response): Promise<unknown> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of answer.body ?? []) {
    bytes += part.length;
    if (bytes > answerBytesMax) throw new Error(`its answer has more than ${answerBytesMax} bytes`);
    parts.push(part);
  }
  const text = Buffer.concat(parts).toString("utf8");
  try {
    return JSON.parse(text);
  } catch {
    // The parser repeats the text. It may be of a server that the administrator can't reach.
    throw new Error("its answer isn't JSON");
  }
}

/** A request to another member. */
export interface MemberRequest {
  readonly method?: "GET" | "POST";
  /** With its query, from `/v1` on. */
  readonly path: string;
  readonly answerMsMax?: number;
}

/** A question whose answers have this form. It rejects with an error that says why in one line. */
export function memberQuestion<T>(
  schema: JsonSchema<T>,
): (member: MemberAddress, request: MemberRequest) => Promise<T> {
  const validator = Compile(schema);
  const isAnswer = (document: unknown): document is T => validator.Check(document);
  return async ({ clientAddress, token }, { method = "GET", path, ...limits }) => {
    try {
      const answer = await fetch(`${clientAddress}${path}`, {
        method,
        headers: { authorization: `Bearer ${token}` },
        redirect: "error",
        signal: AbortSignal.timeout(limits.answerMsMax ?? silenceMs),
      });
      if (!answer.ok) throw new Error(`it answered with status ${answer.status}`);
      const document = await readJson(answer);
      if (isAnswer(document)) return document;
      throw new Error("it answered with something else");
    } catch (error) {
      throw new Error(describe(error), { cause: error });
    }
  };
}
