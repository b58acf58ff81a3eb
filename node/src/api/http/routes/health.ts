/**
 * Health probes. They need no token, so they reveal no more than a load balancer needs. Metrics and
 * the individual checks are on the metrics port.
 */
import { healthSchema, readinessSchema } from "@kvcluster/protocol";
import type { HealthPath } from "../../../service/index.ts";
import { type Route, route } from "../route.ts";

const probeHeaders = ["content-type", "application/json", "cache-control", "no-store"] as const;

function probe(path: HealthPath, schema: Pick<Route["schema"], "summary" | "response">): Route {
  return route({
    method: "GET",
    url: path,
    kind: "admin",
    access: "public",
    mutates: false,
    schema,
    handler: async ({ service }) => {
      const { status, body } = service.health.check(path, false);
      return { type: "plain", status, headers: probeHeaders, body };
    },
  });
}

export const healthRoutes: readonly Route[] = [
  probe("/livez", {
    summary: "Check that the process is alive",
    response: { 200: healthSchema },
  }),
  probe("/startupz", {
    summary: "Check that the node has recovered its data from disk",
    response: { 200: healthSchema, 503: healthSchema },
  }),
  probe("/readyz", {
    summary: "Check that the node serves linearizable reads, and find the leader",
    response: { 200: readinessSchema, 503: readinessSchema },
  }),
];
