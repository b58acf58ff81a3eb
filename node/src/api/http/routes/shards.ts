/** Routes for shards: their status, their configuration, and moves between them. */
import {
  keyLocationSchema,
  moveRequestSchema,
  recoverShardsRequestSchema,
  shardingRequestSchema,
  shardsResponseSchema,
} from "@kvcluster/protocol";
import { ApiError } from "../../../service/index.ts";
import { binary, jsonResponse, type Route, route } from "../route.ts";

const response = { 200: shardsResponseSchema };

export const shardRoutes: readonly Route[] = [
  route({
    method: "GET",
    url: "/v1/shards",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: { summary: "List the shards, their ranges and the running move", response },
    handler: async ({ context, service }) => jsonResponse(await service.sharding.status(context)),
  }),
  route({
    method: "GET",
    url: "/v1/shards/locate",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: {
      summary: "Get the shard that owns a key",
      querystring: { key: binary("Required. It needn't exist") },
      response: { 200: keyLocationSchema },
    },
    handler: async ({ context, service, query: { key } }) => {
      if (!key?.length) throw new ApiError("INVALID_KEY", "the parameter key is missing or empty");
      return jsonResponse(await service.sharding.locate(context, key));
    },
  }),
  route({
    method: "PUT",
    url: "/v1/shards",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Set the shards or the hints for the balancer. The data moves in the background",
      body: shardingRequestSchema,
      response,
    },
    handler: async ({ context, service, body }) =>
      jsonResponse(await service.sharding.configure(context, body)),
  }),
  route({
    method: "POST",
    url: "/v1/shards/recover",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Replace lost shards with salvaged clusters. This compacts the store",
      body: recoverShardsRequestSchema,
      response,
    },
    handler: async ({ context, service, body }) =>
      jsonResponse(await service.sharding.recover(context, body)),
  }),
  route({
    method: "POST",
    url: "/v1/shards/move",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: { summary: "Start to move a prefix to a shard", body: moveRequestSchema, response },
    handler: async ({ context, service, body }) =>
      jsonResponse(await service.sharding.move(context, body)),
  }),
  route({
    method: "DELETE",
    url: "/v1/shards/move",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: { summary: "Cancel the running move", response },
    handler: async ({ context, service }) => jsonResponse(await service.sharding.cancel(context)),
  }),
];
