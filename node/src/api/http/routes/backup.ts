/** Routes for continuous backups and for switching to a standby. Each covers all shards. */
import { backupStatusSchema } from "@kvcluster/protocol";
import Type from "typebox";
import { jsonResponse, type Route, route } from "../route.ts";

const actions = [
  ["status", "Get the restorable periods, and the state of archiving"],
  ["flush", "Archive everything up to now, and list the archive again"],
  ["full", "Start a full backup to the archive"],
  ["demote", "Make the store read-only, so that a standby can take over without loss"],
] as const;

const simpleRoutes = actions.map(([action, summary]) =>
  route({
    method: action === "status" ? "GET" : "POST",
    url: action === "status" ? "/v1/backup" : `/v1/backup/${action}`,
    kind: "admin",
    access: "admin",
    mutates: action !== "status",
    schema: { summary, response: { 200: backupStatusSchema } },
    handler: async ({ context, service }) =>
      jsonResponse(await service.backup.execute(context, action)),
  }),
);

const force = Type.Boolean({
  description:
    "Don't wait until the end of the demotion is archived. Stop all standbys first: a planned " +
    "promotion could otherwise succeed without the writes that follow.",
});

export const backupRoutes: readonly Route[] = [
  ...simpleRoutes,
  route({
    method: "POST",
    url: "/v1/backup/promote",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Make a demoted store accept writes again, once that is archived",
      querystring: { force },
      response: { 200: backupStatusSchema },
    },
    handler: async ({ context, service, query }) =>
      jsonResponse(await service.backup.execute(context, query.force ? "forcePromote" : "promote")),
  }),
];
