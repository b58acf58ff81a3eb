/**
 * Handles input that never becomes a request: bytes that aren't HTTP, oversized headers, and
 * clients that are too slow. There's no response object yet, so it writes directly to the socket.
 */
import { randomUUID } from "node:crypto";
import { ServerResponse, STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import { closeOnInput, type ErrorCode } from "@kvcluster/protocol";
import type { RequestMetrics } from "../../../service/index.ts";
import { ApiError, type Service } from "../../../service/index.ts";
import type { ApiLog } from "../../listener/index.ts";
import { problemResponse } from "../response/problem.ts";
import { isShakingHands } from "./listener.ts";

const codes: Readonly<Record<string, readonly [ErrorCode, string]>> = {
  HPE_HEADER_OVERFLOW: ["HEADERS_TOO_LARGE", "request line and headers are above the limit"],
  HPE_CHUNK_EXTENSIONS_OVERFLOW: ["BODY_TOO_LARGE", "chunk extensions are above the limit"],
  ERR_HTTP_REQUEST_TIMEOUT: ["REQUEST_TIMEOUT", "the request was not complete in time"],
};

/**
 * Reports whether a response is being sent or is due. The client would mistake an error that is
 * written now for that response, and might see a rejection for a write that takes effect.
 */
function isResponding(socket: Socket): boolean {
  const response: unknown = Reflect.get(socket, "_httpMessage");
  if (!(response instanceof ServerResponse)) return false;
  return response.headersSent || response.req.complete;
}

interface ErrorPorts {
  readonly metrics: RequestMetrics;
  readonly logger: ApiLog;
  readonly service: Service;
}

/** Responds to a connection's error and closes the connection. */
export function respondToConnectionError(
  error: Error,
  socket: Socket,
  { metrics, logger, service }: ErrorPorts,
): void {
  if (isShakingHands(socket)) {
    logger.debug({ error: error.message, address: socket.remoteAddress }, "TLS handshake failed");
    socket.destroy();
    return;
  }
  const cause = String(Reflect.get(error, "code") ?? "");
  if (cause === "ECONNRESET" || !socket.writable || isResponding(socket)) {
    socket.destroy();
    return;
  }
  const [code, detail] = codes[cause] ?? ["BAD_REQUEST", "the request is not valid HTTP/1.1"];
  const rejection = error instanceof ApiError ? error : new ApiError(code, detail);
  service.admission.recordUnreadable(socket, rejection);
  const response = problemResponse(rejection, randomUUID(), null);
  const { status, headers, body } = response;
  metrics.finished("", "unknown", { kind: "admin", code: rejection.code, durationMs: 0 });
  const lines = [`HTTP/1.1 ${status} ${STATUS_CODES[status]}`, "connection: close"];
  for (let i = 0; i < headers.length; i += 2) lines.push(`${headers[i]}: ${headers[i + 1]}`);
  lines.push(`content-length: ${Buffer.byteLength(body)}`, "", "");
  socket.end(`${lines.join("\r\n")}${body}`);
  if (code === "REQUEST_TIMEOUT") closeOnInput(socket);
}
