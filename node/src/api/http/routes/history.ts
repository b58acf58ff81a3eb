/**
 * The recent past of the cluster, who watches it and how it's secured. A browser often reaches one
 * node only, so that node asks the others. It proves to them that a member asks, and keeps the
 * token of whoever asked.
 */
import {
  clusterHistorySchema,
  clusterSecuritySchema,
  clusterWatchesSchema,
  type MemberHistory,
  type MemberSecurity,
  type MemberWatches,
} from "@kvcluster/protocol";
import type { MemberAddress } from "../../../service/index.ts";
import { memberQuestion } from "../ask-member.ts";
import { timeoutParameters } from "../parameter-docs.ts";
import { type Call, jsonResponse, type ParameterDoc, type Response, type Route } from "../route.ts";

const HISTORY_PATH = "/v1/cluster/history";

const askMember = memberQuestion(clusterHistorySchema);

async function respondToHistory({ caller, service, query }: Call): Promise<Response> {
  const everyMs = query.integer("every", 0, Number.MAX_SAFE_INTEGER) ?? 0;
  const sinceMs = query.integer("since", 0, Number.MAX_SAFE_INTEGER) ?? 0;
  const isOwn = query.flag("own");
  const path = `${HISTORY_PATH}?own=true&every=${everyMs}&since=${sinceMs}`;
  const ask = async (member: MemberAddress): Promise<readonly MemberHistory[]> =>
    (await askMember(member, { path })).members;
  const request = { everyMs, sinceMs, ask: isOwn ? null : ask };
  return jsonResponse(await service.cluster.history(caller, request));
}

const WATCHES_PATH = "/v1/cluster/watches";
const askWatches = memberQuestion(clusterWatchesSchema);

async function respondToWatches({ caller, service, query }: Call): Promise<Response> {
  const ask = async (member: MemberAddress): Promise<readonly MemberWatches[]> =>
    (await askWatches(member, { path: `${WATCHES_PATH}?own=true` })).members;
  return jsonResponse(await service.cluster.watches(caller, query.flag("own") ? null : ask));
}

const SECURITY_PATH = "/v1/cluster/security";
const askSecurity = memberQuestion(clusterSecuritySchema);

async function respondToSecurity({ caller, service, query }: Call): Promise<Response> {
  const ask = async (member: MemberAddress): Promise<readonly MemberSecurity[]> =>
    (await askSecurity(member, { path: `${SECURITY_PATH}?own=true` })).members;
  return jsonResponse(await service.security.members(caller, query.flag("own") ? null : ask));
}

const ownParameter: ParameterDoc = {
  name: "own",
  in: "query",
  description: "Only those of the responding node",
  type: "boolean",
};

export const historyRoutes: readonly Route[] = [
  {
    method: "GET",
    path: WATCHES_PATH,
    access: "member",
    body: "none",
    mutates: false,
    query: ["own"],
    conditions: [],
    doc: {
      summary: "Who watches which keys on each member, and how far behind they are",
      parameters: [ownParameter, ...timeoutParameters],
      responses: { 200: clusterWatchesSchema },
    },
    respond: respondToWatches,
  },
  {
    method: "GET",
    path: SECURITY_PATH,
    access: "member",
    body: "none",
    mutates: false,
    query: ["own"],
    conditions: [],
    doc: {
      summary: "Certificates, encryption, audit log and clients with limits of each member",
      parameters: [ownParameter, ...timeoutParameters],
      responses: { 200: clusterSecuritySchema },
    },
    respond: respondToSecurity,
  },
  {
    method: "GET",
    path: HISTORY_PATH,
    access: "member",
    body: "none",
    mutates: false,
    query: ["every", "since", "own"],
    conditions: [],
    doc: {
      summary: "The members' own stats of the last hour, day or two weeks",
      parameters: [
        {
          name: "every",
          in: "query",
          description: "Shortest spans that are of use, in ms: the next longer ones are answered",
          type: "integer",
        },
        {
          name: "since",
          in: "query",
          description: "Only spans that ended later, in ms since 1970",
          type: "integer",
        },
        ownParameter,
        ...timeoutParameters,
      ],
      responses: { 200: clusterHistorySchema },
    },
    respond: respondToHistory,
  },
];
