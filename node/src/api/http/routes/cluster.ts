/** Membership and leadership. */
import {
  addMemberAnswerSchema,
  addMemberBodySchema,
  changeAnswerSchema,
  clusterStatusSchema,
  joinBodySchema,
  type LeaderAnswer,
  leaderAnswerSchema,
  memberAddressesBodySchema,
  memberListSchema,
  type NodeIdentity,
  nodeIdentitySchema,
  transferBodySchema,
} from "@kvcluster/protocol";
import type { MemberAddress } from "../../../service/index.ts";
import { memberQuestion } from "../ask-member.ts";
import { timeoutParameters } from "../parameter-docs.ts";
import { jsonReader } from "../request/json-body.ts";
import {
  type Answer,
  type Call,
  jsonAnswer,
  type Method,
  type ParameterDoc,
  type Route,
  type RouteDoc,
} from "../route.ts";

const readJoin = jsonReader(joinBodySchema);
const readAddMember = jsonReader(addMemberBodySchema);
const readMemberAddresses = jsonReader(memberAddressesBodySchema);
const readTransfer = jsonReader(transferBodySchema, { emptyMeans: {} });

const answerIdentity = ({ clusterId, nodeId, name }: NodeIdentity): Answer =>
  jsonAnswer({ clusterId, nodeId, name });

const memberOf = ({ params }: Call): string => params["id"] ?? "";

const answerChange =
  (type: "promote" | "demote" | "remove") =>
  async (call: Call): Promise<Answer> =>
    jsonAnswer({ index: await call.service.cluster.change(call.caller, memberOf(call), type) });

async function answerAddresses(call: Call): Promise<Answer> {
  const addresses = readMemberAddresses(call);
  return jsonAnswer({
    index: await call.service.cluster.move(call.caller, memberOf(call), addresses),
  });
}

async function answerTransfer(call: Call): Promise<Answer> {
  const { target } = readTransfer(call);
  const wanted = target === undefined ? null : String(target);
  return jsonAnswer({ leader: await call.service.cluster.transfer(call.caller, wanted) });
}

async function answerDrain({ caller, service, query }: Call): Promise<Answer> {
  const durationMs = query.integer("duration", 1, drainMsMax);
  return jsonAnswer({ leader: await service.cluster.drain(caller, durationMs) });
}

const askToDrain = memberQuestion(leaderAnswerSchema);

async function answerDrainMember(call: Call): Promise<Answer> {
  const { caller, service, query } = call;
  const durationMs = query.integer("duration", 1, drainMsMax);
  const path = `/v1/cluster/drain${durationMs === null ? "" : `?duration=${durationMs}`}`;
  const request = { method: "POST", path, answerMsMax: Math.ceil(caller.deadlineMs) } as const;
  const ask = async (member: MemberAddress): Promise<LeaderAnswer["leader"]> =>
    (await askToDrain(member, request)).leader;
  const target = memberOf(call);
  return jsonAnswer({
    leader: await service.cluster.drainMember(caller, target, { durationMs, ask }),
  });
}

/** Longest drain that ends by itself. */
const drainMsMax = 3_600_000;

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
  /** `admin` if it's left out. */
  readonly access?: "member";
  readonly method: Method;
  readonly path: string;
  readonly body: Route["body"];
  readonly query?: readonly string[];
  readonly doc: RouteDoc;
  readonly answer: Route["answer"];
}

const adminRoute = (definition: Definition): Route => {
  const { access = "admin", method, path, body, query = [], doc, answer } = definition;
  const own = path.includes("{id}") ? [memberParameter] : [];
  return {
    method,
    path,
    access,
    body,
    mutates: method !== "GET",
    query,
    conditions: [],
    doc: { ...doc, parameters: [...own, ...(doc.parameters ?? []), ...timeoutParameters] },
    answer,
  };
};

/** The routes of `/v1/cluster`. */
export const clusterRoutes: readonly Route[] = [
  adminRoute({
    method: "GET",
    path: "/v1/cluster",
    body: "none",
    doc: { summary: "The cluster as this node sees it", answers: { 200: clusterStatusSchema } },
    answer: async ({ caller, service }) => jsonAnswer(service.cluster.status(caller)),
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/bootstrap",
    body: "none",
    doc: {
      summary: "Make a one-member cluster of this blank node",
      answers: { 200: nodeIdentitySchema },
    },
    answer: async ({ caller, service }) => answerIdentity(await service.cluster.bootstrap(caller)),
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/join",
    body: "json",
    doc: {
      summary: "Give this blank node the identity that a cluster admitted",
      requestBody: joinBodySchema,
      answers: { 200: nodeIdentitySchema },
    },
    answer: async (call) =>
      answerIdentity(await call.service.cluster.join(call.caller, readJoin(call))),
  }),
  adminRoute({
    method: "GET",
    path: "/v1/cluster/members",
    body: "none",
    doc: { summary: "The members", answers: { 200: memberListSchema } },
    answer: async ({ caller, service }) => {
      const { members } = service.cluster.status(caller);
      return jsonAnswer({ members });
    },
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/members",
    body: "json",
    doc: {
      summary: "Admit a node as a learner; the answer is the body of its join",
      requestBody: addMemberBodySchema,
      answers: { 201: addMemberAnswerSchema },
    },
    answer: async (call) =>
      jsonAnswer(await call.service.cluster.add(call.caller, readAddMember(call)), 201),
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/members/{id}/promote",
    body: "none",
    doc: { summary: "Make a caught-up learner a voter", answers: { 200: changeAnswerSchema } },
    answer: answerChange("promote"),
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/members/{id}/demote",
    body: "none",
    doc: { summary: "Make a voter a learner", answers: { 200: changeAnswerSchema } },
    answer: answerChange("demote"),
  }),
  adminRoute({
    method: "DELETE",
    path: "/v1/cluster/members/{id}",
    body: "none",
    doc: { summary: "Remove a member permanently", answers: { 200: changeAnswerSchema } },
    answer: answerChange("remove"),
  }),
  adminRoute({
    method: "PATCH",
    path: "/v1/cluster/members/{id}",
    body: "json",
    doc: {
      summary: "Change where a member is reached",
      requestBody: memberAddressesBodySchema,
      answers: { 200: changeAnswerSchema },
    },
    answer: answerAddresses,
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/leader",
    body: "json",
    doc: {
      summary: "Hand leadership to a voter, or to the best one",
      requestBody: transferBodySchema,
      answers: { 200: leaderAnswerSchema },
    },
    answer: answerTransfer,
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/drain",
    access: "member",
    body: "none",
    query: ["duration"],
    doc: {
      summary: "Hand leadership over and fail readiness; requests are still served",
      parameters: [drainParameter],
      answers: { 200: leaderAnswerSchema },
    },
    answer: answerDrain,
  }),
  adminRoute({
    method: "POST",
    path: "/v1/cluster/members/{id}/drain",
    body: "none",
    query: ["duration"],
    doc: {
      summary: "The same for any member, which the answering node asks",
      parameters: [drainParameter],
      answers: { 200: leaderAnswerSchema },
    },
    answer: answerDrainMember,
  }),
];
