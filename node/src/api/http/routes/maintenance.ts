/** What operators ask of one node: its status, its state hash, a backup. */
import type { ServerResponse } from "node:http";
import { headers, nodeStatusSchema, stateHashSchema } from "@kvcluster/protocol";
import type { Backup, ReadTurns } from "../../../service/index.ts";
import { stalenessParameters, timeoutParameters } from "../parameter-docs.ts";
import { ageHeaders, readStaleLimit } from "../request/consistency.ts";
import { writePiece } from "../response/write-piece.ts";
import { type Call, jsonResponse, type Response, type Route } from "../route.ts";

/**
 * Writes all parts with back-pressure; closes the backup whatever happens.
 * @throws ApiError when the backup can't be finished: the caller breaks the connection
 */
async function writeBackup(
  backup: Backup,
  response: ServerResponse,
  turns: ReadTurns,
): Promise<void> {
  try {
    for (let part = await backup.next(); part !== null; part = await backup.next()) {
      await writePiece(response, part, turns);
      if (response.destroyed) return;
    }
    response.end();
  } finally {
    backup.close();
  }
}

async function respondToSnapshot({ caller, service, query }: Call): Promise<Response> {
  const backup = await service.maintenance.backup(caller, readStaleLimit(query));
  const { identity, revision } = backup;
  return {
    type: "stream",
    headers: [
      "content-type",
      "application/octet-stream",
      "content-disposition",
      `attachment; filename="${identity.name}-${revision}.kvsnap"`,
      headers.revision,
      String(revision),
      headers.snapshotIndex,
      String(backup.index),
      headers.snapshotTerm,
      String(backup.term),
      headers.clusterId,
      identity.clusterId,
      ...ageHeaders(backup.age),
    ],
    write: (response) => writeBackup(backup, response, service.writeTurns),
  };
}

/** `/v1/status` and `/v1/maintenance`. */
export const operationRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "/v1/status",
    access: "admin",
    body: "none",
    mutates: false,
    query: [],
    conditions: [],
    doc: {
      summary: "This node, with its effective configuration",
      parameters: timeoutParameters,
      responses: { 200: nodeStatusSchema },
    },
    respond: async ({ caller, service }) => jsonResponse(service.maintenance.status(caller)),
  },
  {
    method: "GET",
    path: "/v1/maintenance/hash",
    access: "admin",
    body: "none",
    mutates: false,
    query: [],
    conditions: [],
    doc: {
      summary: "Hash of the state; equal at equal indexes on all nodes",
      parameters: timeoutParameters,
      responses: { 200: stateHashSchema },
    },
    respond: async ({ caller, service }) => jsonResponse(service.maintenance.hash(caller)),
  },
  {
    method: "GET",
    path: "/v1/maintenance/snapshot",
    access: "admin",
    body: "none",
    mutates: false,
    query: ["consistency", "maxStaleness"],
    conditions: [],
    doc: {
      summary: "A backup of the whole state; values stay encrypted",
      parameters: [...stalenessParameters, ...timeoutParameters],
      responses: { 200: "bytes" },
    },
    respond: respondToSnapshot,
  },
];
