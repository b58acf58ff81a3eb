/** Routes for membership, leadership, and reports on members' metrics, watches and security. */

import {
  addMemberBodySchema,
  addMemberResponseSchema,
  changeResponseSchema,
  clusterHistorySchema,
  clusterSecuritySchema,
  clusterStatusSchema,
  clusterTenantsSchema,
  clusterWatchesSchema,
  joinBodySchema,
  leaderResponseSchema,
  memberAddressesBodySchema,
  memberListSchema,
  type NodeIdentity,
  nodeIdentitySchema,
  type TransferBody,
  transferBodySchema,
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
import { shardRoute } from "../shard-route.ts";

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

async function respondToHistory({ context, service, query }: HistoryCall): Promise<Response> {
  const { every: everyMs = 0, since: sinceMs = 0 } = query;
  return jsonResponse(await service.cluster.history(context, scopeOf(query), { everyMs, sinceMs }));
}

async function respondToWatches({ context, service, query }: OwnCall): Promise<Response> {
  return jsonResponse(await service.cluster.watches(context, scopeOf(query)));
}

async function respondToSecurity({ context, service, query }: OwnCall): Promise<Response> {
  return jsonResponse(await service.securityReport(context, scopeOf(query), null));
}

/** Maximum duration of a drain that ends automatically. */
const DRAIN_MS_MAX = 3_600_000;

const params = { id: Type.String({ description: "ID or name of the member" }) };

const drainParameters = {
  duration: Type.Integer({
    minimum: 1,
    maximum: DRAIN_MS_MAX,
    description: "Milliseconds after which the node may become ready again. Never by default",
  }),
};
type DrainCall = Call<QueryOf<typeof drainParameters>>;

function identityResponse({ clusterId, nodeId, name }: NodeIdentity): Response {
  return jsonResponse({ clusterId, nodeId, name });
}

function memberOf(call: Call): string {
  return call.params["id"] ?? "";
}

function respondToChange(type: "promote" | "demote" | "remove") {
  return async (call: Call): Promise<Response> =>
    jsonResponse({ index: await call.service.cluster.change(call.context, memberOf(call), type) });
}

async function respondToTransfer(call: Call<object, TransferBody>): Promise<Response> {
  const { target } = call.body;
  const wanted = target === undefined ? null : String(target);
  return jsonResponse({ leader: await call.service.cluster.transfer(call.context, wanted) });
}

async function respondToDrain({ context, service, query }: DrainCall): Promise<Response> {
  const durationMs = query.duration ?? null;
  return jsonResponse({ leader: await service.cluster.drain(context, durationMs) });
}

async function respondToDrainMember(call: DrainCall): Promise<Response> {
  const { context, service, query } = call;
  const leader = await service.cluster.drainMember(context, memberOf(call), query.duration ?? null);
  return jsonResponse({ leader });
}

/** The routes of `/v1/cluster`. */
export const clusterRoutes: readonly Route[] = [
  shardRoute({
    method: "GET",
    url: "/v1/cluster",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "Get this node's view of the cluster",
      querystring: { linearizable: Type.Boolean({ description: "First pass a read barrier" }) },
      response: { 200: clusterStatusSchema },
    },
    handler: async ({ context, service, query }) => {
      if (query.linearizable === true) await service.gate.confirmMembers(context);
      return jsonResponse(service.cluster.status(context));
    },
  }),
  route({
    method: "POST",
    url: "/v1/cluster/bootstrap",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Bootstrap a one-member cluster on this blank node",
      response: { 200: nodeIdentitySchema },
    },
    handler: async ({ context, service }) =>
      identityResponse(await service.cluster.bootstrap(context)),
  }),
  route({
    method: "POST",
    url: "/v1/cluster/join",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Join this blank node to the cluster that added it",
      body: joinBodySchema,
      response: { 200: nodeIdentitySchema },
    },
    handler: async ({ context, service, body }) =>
      identityResponse(await service.cluster.join(context, body)),
  }),
  shardRoute({
    method: "GET",
    url: "/v1/cluster/members",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "List the members",
      response: { 200: memberListSchema },
    },
    handler: async ({ context, service }) => {
      const { members } = service.cluster.status(context);
      return jsonResponse({ members });
    },
  }),
  shardRoute({
    method: "POST",
    url: "/v1/cluster/members",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Add a node as a learner. The response is the body of its join request",
      body: addMemberBodySchema,
      response: { 201: addMemberResponseSchema },
    },
    handler: async ({ context, service, body }) =>
      jsonResponse(await service.cluster.add(context, body), 201),
  }),
  shardRoute({
    method: "POST",
    url: "/v1/cluster/members/:id/promote",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Promote a caught-up learner to a voter",
      params,
      response: { 200: changeResponseSchema },
    },
    handler: respondToChange("promote"),
  }),
  shardRoute({
    method: "POST",
    url: "/v1/cluster/members/:id/demote",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Demote a voter to a learner",
      params,
      response: { 200: changeResponseSchema },
    },
    handler: respondToChange("demote"),
  }),
  shardRoute({
    method: "DELETE",
    url: "/v1/cluster/members/:id",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Remove a member permanently",
      params,
      response: { 200: changeResponseSchema },
    },
    handler: respondToChange("remove"),
  }),
  shardRoute({
    method: "PATCH",
    url: "/v1/cluster/members/:id",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Change a member's addresses",
      params,
      body: memberAddressesBodySchema,
      response: { 200: changeResponseSchema },
    },
    handler: async (call) =>
      jsonResponse({
        index: await call.service.cluster.move(call.context, memberOf(call), call.body),
      }),
  }),
  shardRoute({
    method: "POST",
    url: "/v1/cluster/leader",
    kind: "admin",
    access: "admin",
    emptyBody: {},
    mutates: true,
    schema: {
      summary: "Transfer leadership to the given voter, or to the most suitable one",
      body: transferBodySchema,
      response: { 200: leaderResponseSchema },
    },
    handler: respondToTransfer,
  }),
  route({
    method: "POST",
    url: "/v1/cluster/drain",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Drain this node: transfer leadership and fail readiness, but keep serving",
      querystring: drainParameters,
      response: { 200: leaderResponseSchema },
    },
    handler: respondToDrain,
  }),
  shardRoute({
    method: "POST",
    url: "/v1/cluster/members/:id/drain",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Drain any member. The responding node forwards the request",
      params,
      querystring: drainParameters,
      response: { 200: leaderResponseSchema },
    },
    handler: respondToDrainMember,
  }),
  shardRoute({
    method: "GET",
    url: "/v1/cluster/watches",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "List each member's watches, and how far behind they are",
      querystring: ownParameters,
      response: { 200: clusterWatchesSchema },
    },
    handler: respondToWatches,
  }),
  shardRoute({
    method: "GET",
    url: "/v1/cluster/security",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "Get each member's certificates, encryption, audit log and rate-limited clients",
      querystring: ownParameters,
      response: { 200: clusterSecuritySchema },
    },
    handler: respondToSecurity,
  }),
  shardRoute({
    method: "GET",
    url: "/v1/cluster/tenants",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "List the tenants, and what each uses on each member",
      querystring: ownParameters,
      response: { 200: clusterTenantsSchema },
    },
    handler: async ({ context, service, query }) =>
      jsonResponse(await service.tenants.report(context, scopeOf(query))),
  }),
  shardRoute({
    method: "GET",
    url: "/v1/cluster/history",
    kind: "admin",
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
