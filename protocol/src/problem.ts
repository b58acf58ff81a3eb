/** The problem document (RFC 9457) that every error response of the HTTP API carries. */
import Type from "typebox";
import { flag, integer, text } from "./fields.ts";
import { type DocumentOf, jsonObject } from "./schema.ts";

/** Content type of a problem document. */
export const PROBLEM_MEDIA_TYPE = "application/problem+json";

/** The body of an error response. */
export type Problem = DocumentOf<typeof problemSchema>;
export const problemSchema = jsonObject(
  {
    type: text("URI of the code's documentation"),
    title: text("Summary of the code"),
    status: integer("HTTP status"),
    detail: text("What was attempted, with its parameters. Never has a stored value or a secret"),
    code: text("A stable code from the error table. A newer server may return other codes"),
    retryable: flag("Whether the request had no effect and may be sent again unchanged"),
    outcome: Type.Optional(
      Type.Literal("unknown", { description: "The write may or may not have taken effect" }),
    ),
    reason: Type.Optional(text("CHANGE_REJECTED: the leader's reason, such as `changePending`")),
    revision: Type.Optional(
      integer(
        "For CONDITION_FAILED, the key's modRevision (0 if absent). For revision errors, the limit",
      ),
    ),
    requestId: text("The request's id, also in the X-Request-Id header and in the node's log"),
  },
  { title: "Problem" },
);
