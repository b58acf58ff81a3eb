/** Exports of the HTTP/2 server. */
export { Connection, type ConnectionOptions } from "./connection.ts";
export { FrameQueue } from "./frame-queue.ts";
export { encodeHeaders } from "./hpack.ts";
export type { RequestHeaders } from "./request-headers.ts";
export { WAITING_BYTES_MAX } from "./sender.ts";
export type { ServerStream, StreamListener } from "./stream.ts";
export type { UnaryListener, UnaryRequest } from "./unary-request.ts";
