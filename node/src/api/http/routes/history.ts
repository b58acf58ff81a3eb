/** Reports on all members: their recent metrics, their watches and their security. */
import {
  clusterHistorySchema,
  clusterSecuritySchema,
  clusterWatchesSchema,
} from "@kvcluster/protocol";
import Type from "typebox";
import type { Scope } from "../../../service/index.ts";
import {
  type Call,
  jsonResponse,
  type QueryOf,
  type Response,
  type Route,
  route,
} from "../route.ts";

const ownParameters = { own: Type.Boolean({ description: "Reports only the responding node" }) };
type OwnCall = Call<QueryOf<typeof ownParameters>>;

const historyParameters = {
  every: Type.Integer({
    minimum: 0,
    description: "Minimum interval between samples, in milliseconds. Rounded up to a stored one",
  }),
  since: Type.Integer({
    minimum: 0,
    description: "Only intervals that ended after this Unix time, in milliseconds",
  }),
  ...ownParameters,
};
type HistoryCall = Call<QueryOf<typeof historyParameters>>;

function scopeOf({ own }: OwnCall["query"]): Scope {
  return own === true ? "node" : "cluster";
}

async function respondToHistory({ caller, service, query }: HistoryCall): Promise<Response> {
  const { every: everyMs = 0, since: sinceMs = 0 } = query;
  return jsonResponse(await service.cluster.history(caller, scopeOf(query), { everyMs, sinceMs }));
}

async function respondToWatches({ caller, service, query }: OwnCall): Promise<Response> {
  return jsonResponse(await service.cluster.watches(caller, scopeOf(query)));
}

async function respondToSecurity({ caller, service, query }: OwnCall): Promise<Response> {
  return jsonResponse(await service.security.members(caller, scopeOf(query)));
}

export const historyRoutes: readonly Route[] = [
  route({
    method: "GET",
    url: "/v1/cluster/watches",
    access: "admin",
    mutates: false,
    schema: {
      summary: "List each member's watches, and how far behind they are",
      querystring: ownParameters,
      response: { 200: clusterWatchesSchema },
    },
    handler: respondToWatches,
  }),
  route({
    method: "GET",
    url: "/v1/cluster/security",
    access: "admin",
    mutates: false,
    schema: {
      summary: "Get each member's certificates, encryption, audit log and rate-limited clients",
      querystring: ownParameters,
      response: { 200: clusterSecuritySchema },
    },
    handler: respondToSecurity,
  }),
  route({
    method: "GET",
    url: "/v1/cluster/history",
    access: "admin",
    mutates: false,
    schema: {
      summary: "Get each member's metrics for the last hour, day or two weeks",
      querystring: historyParameters,
      response: { 200: clusterHistorySchema },
    },
    handler: respondToHistory,
  }),
];
