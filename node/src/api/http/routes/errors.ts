/** Serves the pages that the `type` of a problem document links to (RFC 9457 §3.1.1). */
import { errorInfo, isErrorCode } from "@kvcluster/protocol";
import Type from "typebox";
import { ApiError } from "../../../service/index.ts";
import { type Call, content, type Response, type Route, route } from "../route.ts";

async function respondToCode({ params }: Call): Promise<Response> {
  const code = params["code"] ?? "";
  if (!isErrorCode(code)) throw new ApiError("NOT_FOUND", "there is no such error code");
  const { title, status, meaning, action } = errorInfo(code);
  return {
    type: "plain",
    status: 200,
    headers: ["content-type", "text/plain; charset=utf-8"],
    body: `${code}: ${title} (HTTP ${status})\n\n${meaning}\n\n${action}\n`,
  };
}

export const errorRoutes: readonly Route[] = [
  route({
    method: "GET",
    url: "/errors/:code",
    kind: "admin",
    access: "public",
    mutates: false,
    schema: {
      summary: "Explain an error code, and what to do about it",
      params: { code: Type.String({ description: "The code of a problem document" }) },
      response: { 200: content("text/plain", "OK", Type.String()) },
    },
    handler: respondToCode,
  }),
];
