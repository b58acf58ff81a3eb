/** Membership and leadership. */
import {
  addMemberBodySchema,
  addMemberResponseSchema,
  changeResponseSchema,
  clusterStatusSchema,
  joinBodySchema,
  leaderResponseSchema,
  memberAddressesBodySchema,
  memberListSchema,
  type NodeIdentity,
  nodeIdentitySchema,
  transferBodySchema,
} from "@kvcluster/protocol";
import { timeoutParameters } from "../parameter-docs.ts";
import { jsonReader } from "../request/json-body.ts";
import {
  type Call,
  jsonResponse,
  type Method,
  type ParameterDoc,
  type Response,
  type Route,
  type RouteDoc,
} from "../route.ts";

const readJoin = jsonReader(joinBodySchema);
const readAddMember = jsonReader(addMemberBodySchema);
const readMemberAddresses = jsonReader(memberAddressesBodySchema);
const readTransfer = jsonReader(transferBodySchema, { emptyMeans: {} });

function respondToIdentity({ clusterId, nodeId, name }: NodeIdentity): Response {
  return jsonResponse({ clusterId, nodeId, name });
}

function memberOf({ params }: Call): string {
  return params["id"] ?? "";
}

function respondToChange(type: "promote" | "demote" | "remove") {
  return async (call: Call): Promise<Response> =>
    jsonResponse({ index: await call.service.cluster.change(call.caller, memberOf(call), type) });
}

async function respondToAddresses(call: Call): Promise<Response> {
  const addresses = readMemberAddresses(call);
  return jsonResponse({
    index: await call.service.cluster.move(call.caller, memberOf(call), addresses),
  });
}

async function respondToTransfer(call: Call): Promise<Response> {
  const { target } = readTransfer(call);
  const wanted = target === undefined ? null : String(target);
  return jsonResponse({ leader: await call.service.cluster.transfer(call.caller, wanted) });
}

async function respondToDrain({ caller, service, query }: Call): Promise<Response> {
  const durationMs = query.integer("duration", 1, DRAIN_MS_MAX);
  return jsonResponse({ leader: await service.cluster.drain(caller, durationMs) });
}

async function respondToDrainMember(call: Call): Promise<Response> {
  const { caller, service, query } = call;
  const durationMs = query.integer("duration", 1, DRAIN_MS_MAX);
  const target = memberOf(call);
  return jsonResponse({
    leader: await service.cluster.drainMember(caller, target, durationMs),
  });
}

/** Longest drain that ends by itself. */
const DRAIN_MS_MAX = 3_600_000;

const memberParameter: ParameterDoc = {
  name: "id",
  in: "path",
  description: "Id or name of a member",
  type: "string",
};

const drainParameter: ParameterDoc = {
  name: "duration",
  in: "query",
  description: "Milliseconds after which the node may be ready again; never by default",
  type: "integer",
};

interface Definition {
  readonly method: Method;
  readonly path: string;
  readonly body: Route["body"];
  readonly query?: readonly string[];
  readonly doc: RouteDoc;
  readonly respond: Route["respond"];
}

function adminRoute(definition: Definition): Route {
  const { method, path, body, query = [], doc, respond } = definition;
  const own = path.includes("{id}") ? [memberParameter] : [];
  return {
    method,
    path,
    access: "admin",
    body,
    mutates: method !== "GET",
    query,
    conditions: [],
    doc: { ...doc, parameters: [...own, ...(doc.parameters ?? []), ...timeoutParameters] },
    respond,
  };
}

/** The routes of `/v1/cluster`. */
export const clusterRoutes: readonly Route[] = [
  adminRoute({
    method: "GET",
    path: "/v1/cluster",
    body: "none",
    doc: { summary: "The cluster as this node sees it", responses: { 200: clusterStatusSchema } },
    respond: async ({ caller, service }) => jsonResponse(service.cluster.status(caller)),
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/bootstrap",
    body: "none",
    doc: {
      summary: "Make a one-member cluster of this blank node",
      responses: { 200: nodeIdentitySchema },
    },
    respond: async ({ caller, service }) =>
      respondToIdentity(await service.cluster.bootstrap(caller)),
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/join",
    body: "json",
    doc: {
      summary: "Give this blank node the identity that a cluster admitted",
      requestBody: joinBodySchema,
      responses: { 200: nodeIdentitySchema },
    },
    respond: async (call) =>
      respondToIdentity(await call.service.cluster.join(call.caller, readJoin(call))),
  }),
  adminRoute({
    method: "GET",
    path: "/v1/cluster/members",
    body: "none",
    doc: { summary: "The members", responses: { 200: memberListSchema } },
    respond: async ({ caller, service }) => {
      const { members } = service.cluster.status(caller);
      return jsonResponse({ members });
    },
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/members",
    body: "json",
    doc: {
      summary: "Admit a node as a learner; the response is the body of its join",
      requestBody: addMemberBodySchema,
      responses: { 201: addMemberResponseSchema },
    },
    respond: async (call) =>
      jsonResponse(await call.service.cluster.add(call.caller, readAddMember(call)), 201),
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/members/{id}/promote",
    body: "none",
    doc: { summary: "Make a caught-up learner a voter", responses: { 200: changeResponseSchema } },
    respond: respondToChange("promote"),
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/members/{id}/demote",
    body: "none",
    doc: { summary: "Make a voter a learner", responses: { 200: changeResponseSchema } },
    respond: respondToChange("demote"),
  }),
  adminRoute({
    method: "DELETE",
    path: "/v1/cluster/members/{id}",
    body: "none",
    doc: { summary: "Remove a member permanently", responses: { 200: changeResponseSchema } },
    respond: respondToChange("remove"),
  }),
  adminRoute({
    method: "PATCH",
    path: "/v1/cluster/members/{id}",
    body: "json",
    doc: {
      summary: "Change where a member is reached",
      requestBody: memberAddressesBodySchema,
      responses: { 200: changeResponseSchema },
    },
    respond: respondToAddresses,
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/leader",
    body: "json",
    doc: {
      summary: "Hand leadership to a voter, or to the best one",
      requestBody: transferBodySchema,
      responses: { 200: leaderResponseSchema },
    },
    respond: respondToTransfer,
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/drain",
    body: "none",
    query: ["duration"],
    doc: {
      summary: "Hand leadership over and fail readiness; requests are still served",
      parameters: [drainParameter],
      responses: { 200: leaderResponseSchema },
    },
    respond: respondToDrain,
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/members/{id}/drain",
    body: "none",
    query: ["duration"],
    doc: {
      summary: "The same for any member, which the responding node asks",
      parameters: [drainParameter],
      responses: { 200: leaderResponseSchema },
    },
    respond: respondToDrainMember,
  }),
];
