/** Reports on all members: their recent metrics, their watches and their security. */
import {
  clusterHistorySchema,
  clusterSecuritySchema,
  clusterWatchesSchema,
} from "@kvcluster/protocol";
import type { Scope } from "../../../service/index.ts";
import { timeoutParameters } from "../parameter-docs.ts";
import { type Call, jsonResponse, type ParameterDoc, type Response, type Route } from "../route.ts";

const HISTORY_PATH = "/v1/cluster/history";
const WATCHES_PATH = "/v1/cluster/watches";
const SECURITY_PATH = "/v1/cluster/security";

function scopeOf(query: Call["query"]): Scope {
  return query.flag("own") ? "node" : "cluster";
}

async function respondToHistory({ caller, service, query }: Call): Promise<Response> {
  const everyMs = query.integer("every", 0, Number.MAX_SAFE_INTEGER) ?? 0;
  const sinceMs = query.integer("since", 0, Number.MAX_SAFE_INTEGER) ?? 0;
  return jsonResponse(await service.cluster.history(caller, scopeOf(query), { everyMs, sinceMs }));
}

async function respondToWatches({ caller, service, query }: Call): Promise<Response> {
  return jsonResponse(await service.cluster.watches(caller, scopeOf(query)));
}

async function respondToSecurity({ caller, service, query }: Call): Promise<Response> {
  return jsonResponse(await service.security.members(caller, scopeOf(query)));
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
    access: "admin",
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
    access: "admin",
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
    access: "admin",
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
