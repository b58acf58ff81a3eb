/** Continuous backups, and the switch to a standby. Each route covers all shards. */
import { backupStatusSchema } from "@kvcluster/protocol";
import { jsonResponse, type Route, route } from "../route.ts";

const actions = [
  ["status", "Get the restorable periods, and the state of archiving"],
  ["full", "Start a full backup to the archive"],
  ["demote", "Make the store read-only, so that a standby can take over without loss"],
  ["promote", "Make a demoted store accept writes again"],
] as const;

export const backupRoutes: readonly Route[] = actions.map(([action, summary]) =>
  route({
    method: action === "status" ? "GET" : "POST",
    url: action === "status" ? "/v1/backup" : `/v1/backup/${action}`,
    access: "admin",
    mutates: action !== "status",
    schema: { summary, response: { 200: backupStatusSchema } },
    handler: async ({ caller, service }) =>
      jsonResponse(await service.backup.execute(caller, action)),
  }),
);
