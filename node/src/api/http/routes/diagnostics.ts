/** Routes that explain why a store is slow: its load, CPU profiles, and the log level. */
import { gunzipSync } from "node:zlib";
import { logLevelBodySchema, logLevelsSchema, storeLoadSchema } from "@kvcluster/protocol";
import Type from "typebox";
import { type LoadView, PROFILE_MS_MAX } from "../../../service/index.ts";
import { type Call, jsonHeaders, jsonResponse, type Route, route } from "../route.ts";
import { askShard, shardRoute } from "../shard-route.ts";

const PROFILE_MS = 3000;

const loadRoute: Route = {
  ...route({
    method: "GET",
    url: "/v1/load",
    kind: "admin",
    access: "token",
    inNamespace: true,
    mutates: false,
    schema: {
      summary: "Get the busiest clients and keys of all nodes. A tenant gets only its own",
      response: { 200: storeLoadSchema },
    },
    handler: async ({ context, service }) => {
      const load = await service.diagnostics.load(context, async (caller, shard, body) => {
        const request = { context: caller, service, params: {}, query: {}, body };
        const response = await askShard(loadRoute, shard, request);
        return JSON.parse(new TextDecoder().decode(response?.body));
      });
      return jsonResponse(load);
    },
  }),
  handleHere: async ({ context, service, body }: Call<object, LoadView>) =>
    jsonResponse(await service.diagnostics.shardLoad(context, body)),
};

export const diagnosticRoutes: readonly Route[] = [
  loadRoute,
  shardRoute({
    method: "PUT",
    url: "/v1/cluster/log-level",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Change the members' log level for some time",
      body: logLevelBodySchema,
      response: { 200: logLevelsSchema },
    },
    handler: async ({ context, service, body }) =>
      jsonResponse(await service.diagnostics.setLogLevel(context, body)),
  }),
  shardRoute({
    method: "GET",
    url: "/v1/cluster/members/:id/profile",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "Take a CPU profile of a member's main thread",
      params: { id: Type.String({ description: "ID or name of the member" }) },
      querystring: {
        duration: Type.Integer({
          minimum: 1,
          maximum: PROFILE_MS_MAX,
          description: `Milliseconds to profile, less than the timeout. By default ${PROFILE_MS}`,
        }),
      },
      response: {
        200: Type.Object({}, { additionalProperties: true, description: "A `.cpuprofile` file" }),
      },
    },
    handler: async ({ context, service, params, query }) => {
      const [member = "", durationMs = PROFILE_MS] = [params["id"], query.duration];
      const profile = await service.diagnostics.profile(context, member, durationMs);
      const body = gunzipSync(Buffer.from(profile, "base64"));
      return { type: "plain", status: 200, headers: jsonHeaders, body };
    },
  }),
];
