/** The problem document (RFC 9457) that every error response of the HTTP API carries. */
import Type from "typebox";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** Content type of a problem document. */
export const PROBLEM_MEDIA_TYPE = "application/problem+json";

/** The body of an error response. */
export interface Problem {
  /** URI of the code's documentation. */
  readonly type: string;
  readonly title: string;
  readonly status: number;
  /** What was attempted, with its parameters. It never includes a stored value or a secret. */
  readonly detail: string;
  /** A code from the error table (`ErrorCode`). A newer server may return other codes. */
  readonly code: string;
  /** Whether the request had no effect and may be sent again unchanged. */
  readonly retryable: boolean;
  /** Present when a write may or may not have taken effect. */
  readonly outcome?: "unknown";
  /** CHANGE_REJECTED: the leader's reason, for example `changePending`. */
  readonly reason?: string;
  /** For CONDITION_FAILED, the key's modRevision (0 if absent). For revision errors, the limit. */
  readonly revision?: number;
  /** The request's id, also in the X-Request-Id header and in the node's log. */
  readonly requestId: string;
}

/** JSON schema of {@link Problem}. */
export const problemSchema: JsonSchema<Problem> = schemaOf<Problem>()(
  Type.Object(
    {
      type: Type.String({ description: "URI of the code's documentation" }),
      title: Type.String({ description: "Summary of the code" }),
      status: Type.Integer({ description: "HTTP status" }),
      detail: Type.String({ description: "What was attempted, with its values" }),
      code: Type.String({ description: "Stable code of the error table" }),
      retryable: Type.Boolean({
        description: "The identical request had no effect and may be sent again",
      }),
      outcome: Type.Optional(
        Type.Literal("unknown", { description: "The write may or may not have taken effect" }),
      ),
      reason: Type.Optional(Type.String({ description: "CHANGE_REJECTED: the leader's reason" })),
      revision: Type.Optional(
        Type.Integer({ description: "CONDITION_FAILED: modRevision of the key, 0 when absent" }),
      ),
      requestId: Type.String({ description: "As in X-Request-Id and the node's log" }),
    },
    { title: "Problem" },
  ),
);
