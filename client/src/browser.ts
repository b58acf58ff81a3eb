/** The second entry point of @kvcluster/client: the parts that run in a browser, too. */
export { describeRotation, describeUse, type KeyUse, keyUses } from "./encryption-keys.ts";
export { KVClientError, UnknownOutcomeError } from "./errors.ts";
export { readServerEvents, type ServerEvent } from "./http/server-events.ts";
export { type Operated, operatedBy } from "./operated.ts";
export { pause } from "./pause.ts";
export { backoffMs } from "./picking/retry-policy.ts";
