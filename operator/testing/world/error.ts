import type { KubeErrorCode } from "../../src/reconcile/index.ts";

/** An error response of the simulated API server. */
export class SimKubeError extends Error {
  readonly code: KubeErrorCode;
  constructor(code: KubeErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}
