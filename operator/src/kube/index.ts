/** Exports of everything that speaks to the API server. */
export { Caches } from "./cache/caches.ts";
export type { ReflectorHooks } from "./cache/reflector.ts";
export { type ConnectionOptions, KubeConnection } from "./client/connection.ts";
export { loadKubeConfig } from "./client/credentials.ts";
export { isKubeError, KubeError } from "./client/kube-error.ts";
export { type KubeClock, systemClock } from "./clock.ts";
export { type CrdError, checkCrd } from "./crd-check.ts";
export { EventRecorder } from "./event-recorder.ts";
export { createKubePort } from "./kube-port.ts";
export { LeaseElector } from "./lease-elector.ts";
export { TokenIssuer } from "./secrets/token-issuer.ts";
