/**
 * Probes: the only routes without a token, and never under /v1. They say no more than a balancer
 * needs. Metrics and the single checks are on the metrics port, which clients don't reach.
 */
import { healthSchema, readinessSchema } from "@kvcluster/protocol";
import type { HealthPath } from "../../../service/index.ts";
import type { Route } from "../route.ts";

const probeHeaders = ["content-type", "application/json", "cache-control", "no-store"] as const;

function probe(path: HealthPath, doc: Route["doc"]): Route {
  return {
    method: "GET",
    path,
    access: "public",
    body: "none",
    mutates: false,
    query: [],
    conditions: [],
    doc,
    respond: async ({ service }) => {
      const { status, body } = service.health.check(path, false);
      return { type: "plain", status, headers: probeHeaders, body };
    },
  };
}

export const healthRoutes: readonly Route[] = [
  probe("/livez", {
    summary: "Is the process alive",
    responses: { 200: healthSchema },
  }),
  probe("/startupz", {
    summary: "Has the node recovered what is on its disk",
    responses: { 200: healthSchema, 503: healthSchema },
  }),
  probe("/readyz", {
    summary: "Does the node serve linearizable reads, and who leads",
    responses: { 200: readinessSchema, 503: readinessSchema },
  }),
];
