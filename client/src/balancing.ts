/** What the load balancer shares with the library. It isn't part of the published package. */

export {
  createAgent,
  createTransport,
} from "./http/connections.ts";
export { decodeProblem } from "./http/decode-response.ts";
export { normalizeEndpoint, type ProbeOutcome, probeReadiness } from "./http/probe.ts";
export type { ConnectionSettings } from "./http/transport.ts";
export { leadersAmong, type ProbedEndpoint } from "./leader-tracker.ts";
export {
  type AttemptOutcome,
  defaultPickerSettings,
  isAboutCluster,
  type Picked,
  Picker,
  type PickerClock,
  type PickerSettings,
  type PickRequest,
} from "./picking/picker.ts";
export {
  type AttemptFailure,
  judge,
  type RequestKind,
  RetryBudget,
  type RetryVerdict,
} from "./picking/retry-policy.ts";
