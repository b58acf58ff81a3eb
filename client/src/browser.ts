/** The second entry point of @kvcluster/client: the parts that run in a browser, too. */
export { KVClientError, UnknownOutcomeError } from "./errors.ts";
export { readServerEvents, type ServerEvent } from "./http/server-events.ts";
export { pause } from "./pause.ts";
export { backoffMs } from "./picking/retry-policy.ts";
