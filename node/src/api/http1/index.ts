/** The limits on parsing requests that both client ports share. */

export { abortHttp1, HEADERS_MAX, hasTooManyHeaders, limitParsers } from "./http1-parser.ts";
export { UnfinishedHeaders } from "./unfinished-headers.ts";
