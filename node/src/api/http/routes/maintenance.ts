/** Routes for maintenance: compaction, and a node's status, state hash and backup. */
import type { ServerResponse } from "node:http";
import {
  type CompactRequest,
  compactRequestSchema,
  compactResponseSchema,
  headers,
  nodeStatusSchema,
  stateHashSchema,
} from "@kvcluster/protocol";
import { toRevision } from "../../../kv/index.ts";
import type { AdmittedCall, Backup, TaskQueue } from "../../../service/index.ts";
import { ageHeaders, readStaleLimit, stalenessParameters } from "../request/parameters.ts";
import { writePiece } from "../response/write-piece.ts";
import {
  binary,
  type Call,
  content,
  jsonResponse,
  type QueryOf,
  type Response,
  type Route,
  route,
} from "../route.ts";
import { shardRoute } from "../shard-route.ts";

/**
 * Writes all parts with back-pressure; closes the backup whatever happens.
 * @throws ApiError when the backup can't be finished: the caller breaks the connection
 */
async function writeBackup(
  backup: Backup,
  response: ServerResponse,
  { admitted, tasks }: { readonly admitted: AdmittedCall; readonly tasks: TaskQueue },
): Promise<void> {
  try {
    for (let part = await backup.next(); part !== null; part = await backup.next()) {
      admitted.holdResponse(part.length);
      await admitted.nextResponse(part.length);
      admitted.authorizeResponse();
      admitted.count(part.length);
      await writePiece(response, part, tasks);
      admitted.releaseResponse();
      if (response.destroyed) return;
    }
    response.end();
  } finally {
    admitted.releaseResponse();
    backup.close();
  }
}

async function respondToSnapshot({
  context,
  service,
  query,
}: Call<QueryOf<typeof stalenessParameters>>): Promise<Response> {
  const backup = await service.maintenance.backup(context, readStaleLimit(query));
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
    write: (response, admitted) =>
      writeBackup(backup, response, { admitted, tasks: service.scheduler.sends }),
  };
}

async function respondToCompact(call: Call<object, CompactRequest>): Promise<Response> {
  const { revision, compactRevision } = await call.service.keys.write(call.context, {
    type: "compact",
    revision: toRevision(call.body.revision),
  });
  return jsonResponse({ revision, compactRevision });
}

export const maintenanceRoutes: readonly Route[] = [
  route({
    method: "POST",
    url: "/v1/compact",
    kind: "admin",
    access: "admin",
    inNamespace: "write",
    mutates: true,
    schema: {
      summary: "Discard the history before a revision",
      body: compactRequestSchema,
      response: { 200: compactResponseSchema },
    },
    handler: respondToCompact,
  }),
  shardRoute({
    method: "GET",
    url: "/v1/status",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "Get this node's status and effective configuration",
      response: { 200: nodeStatusSchema },
    },
    handler: async ({ context, service }) => jsonResponse(service.maintenance.status(context)),
  }),
  route({
    method: "GET",
    url: "/v1/maintenance/hash",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "Get the state hash, which is the same on all nodes at the same index",
      response: { 200: stateHashSchema },
    },
    handler: async ({ context, service }) => jsonResponse(service.maintenance.hash(context)),
  }),
  route({
    method: "GET",
    url: "/v1/maintenance/snapshot",
    kind: "stream",
    access: "admin",
    streams: "responses",
    mutates: false,
    schema: {
      summary: "Download a backup of the whole state. Values stay encrypted",
      querystring: stalenessParameters,
      response: { 200: content("application/octet-stream", "OK", binary("The backup")) },
      responseHeaders: [
        "Content-Disposition",
        "X-KV-Revision",
        "X-KV-Snapshot-Index",
        "X-KV-Snapshot-Term",
        "X-KV-Cluster-Id",
        "X-KV-Staleness",
      ],
    },
    handler: respondToSnapshot,
  }),
];
