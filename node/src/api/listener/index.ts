/** What both client ports share: the limits on their connections and on their log lines. */
export { Connections } from "./connections.ts";
export { type ApiLog, limitErrorLines } from "./error-log.ts";
