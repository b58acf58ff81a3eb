/** What the HTTP server tells of its requests, and to whom. */

/** Told of every finished request; implemented by metrics/. On the hot path. */
export interface RequestMetrics {
  /**
   * @param route the path as OpenAPI writes it, `unknown` when there is none
   * @param code code of the error table, `OK` for a success
   */
  finished(request: {
    readonly method: string;
    readonly route: string;
    readonly status: number;
    readonly code: string;
    readonly seconds: number;
  }): void;
}
