/** Exports of everything that speaks to the API server. */
export { Caches } from "./caches.ts";
export { type KubeClock, systemClock } from "./clock.ts";
export { type ConnectionOptions, KubeConnection } from "./connection.ts";
export { type CrdFault, checkCrd } from "./crd-check.ts";
export { loadKubeConfig } from "./credentials.ts";
export { EventRecorder } from "./event-recorder.ts";
export { isKubeError, KubeError } from "./kube-error.ts";
export { createKubePort } from "./kube-port.ts";
export { LeaseElector } from "./lease-elector.ts";
export { MutationMemory } from "./mutation-memory.ts";
export type { ReflectorHooks } from "./reflector.ts";
export { TokenIssuer } from "./token-issuer.ts";
