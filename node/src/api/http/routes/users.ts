/** Routes for users and roles. A PUT replaces the whole user or role, so it can be repeated. */
import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import {
  findNamespaceProblem,
  PASSWORD_ID_CHARS,
  type RoleInfo,
  type RoleRequest,
  roleInfoSchema,
  roleListSchema,
  roleRequestSchema,
  type UserInfo,
  type UserRequest,
  userInfoSchema,
  userListSchema,
  userRequestSchema,
} from "@kvcluster/protocol";
import Type from "typebox";
import {
  ApiError,
  findUser,
  getRole,
  getUser,
  PERMISSIONS_PER_ROLE_MAX,
  permissionsOf,
  rangeToJson,
  type StoredRole,
  type StoredUser,
  withNewUser,
  withoutRole,
  withoutUser,
  withRole,
  withUser,
} from "../../../service/index.ts";
import { type Call, jsonResponse, noContent, type Response, type Route, route } from "../route.ts";
import { toRange } from "./transactions.ts";

/** Maximum size of a user or a role in a request. */
const BODY_BYTES_MAX = 256 * 1024;
/** The JSON elements of a role and of `ifUnchanged`: a few, and eight for each permission. */
const ROLE_PARTS_MAX = 2 * 8 * (1 + PERMISSIONS_PER_ROLE_MAX);

const params = { name: Type.String({ description: "Percent-encoded" }) };
const deleted: Response = { type: "plain", status: 204, headers: [], body: "" };

function nameOf(call: Pick<Call, "params">): string {
  return call.params["name"] ?? "";
}

function passwordId(passwordHash: string): string {
  return hash("sha256", passwordHash, "hex").slice(0, PASSWORD_ID_CHARS);
}

function describeUser({ name, passwordHashes, roles, namespace, managedBy }: StoredUser): UserInfo {
  return {
    name,
    passwordIds: passwordHashes.map(passwordId),
    roles,
    ...(namespace !== undefined && { namespace }),
    ...(managedBy !== undefined && { managedBy }),
  };
}

function describeRole(role: StoredRole): RoleInfo {
  const { name, managedBy } = role;
  const permissions = permissionsOf(role).map((one) => ({
    ...rangeToJson(one),
    verbs: (["read", "write"] as const).filter((verb) =>
      verb === "read" ? one.reads : one.writes,
    ),
  }));
  return { name, permissions, ...(managedBy !== undefined && { managedBy }) };
}

/**
 * Replaces each password ID with the hash that it identifies.
 * @throws ApiError INVALID_BODY
 */
function hashesOf({ passwords }: UserRequest, current: readonly string[]): readonly string[] {
  const hashes = passwords?.map((password) => {
    if (password.length !== PASSWORD_ID_CHARS) return password;
    const kept = current.find((one) => passwordId(one) === password);
    if (kept !== undefined) return kept;
    throw new ApiError("INVALID_BODY", `the user has no password with the ID ${password}`);
  });
  return [...new Set(hashes ?? current)];
}

/**
 * Checks that a user or a role is as its editor has read it, or as an earlier attempt has left it.
 * @throws ApiError CONDITION_FAILED
 */
function checkUnchanged<T extends object>(kind: string, current: T, accepted: readonly T[]): void {
  if (accepted.some((one) => isDeepStrictEqual({ ...one }, current))) return;
  throw new ApiError("CONDITION_FAILED", `the ${kind} has changed since it was read; try again`);
}

async function putUser(call: Call<{ readonly create?: boolean }, UserRequest>): Promise<Response> {
  const { context, service, body, query } = call;
  const [name, { passwords, ifUnchanged, ...fields }] = [nameOf(call), body];
  const problem = fields.namespace ? findNamespaceProblem(fields.namespace) : null;
  if (problem !== null) throw new ApiError("INVALID_BODY", problem);
  const directory = await service.users.change(context, {
    action: "putUser",
    about: { user: name, ...fields, passwords: passwords?.length },
    edit: (before) => {
      const current = ifUnchanged ? getUser(before, name) : findUser(before, name);
      if (fields.namespace) checkLeaseBlock(service, fields.namespace);
      const passwordHashes = hashesOf(body, current?.passwordHashes ?? []);
      const ignoresPasswords = current?.ignoresPasswords === true && passwordHashes.length === 0;
      const user = { name, ...fields, passwordHashes, ignoresPasswords };
      if (ifUnchanged && current)
        checkUnchanged("user", describeUser(current), [ifUnchanged, describeUser(user)]);
      return query.create === true ? withNewUser(before, user) : withUser(before, user);
    },
  });
  return jsonResponse(describeUser(getUser(directory, name)));
}

async function putRole(call: Call<{ readonly create?: boolean }, RoleRequest>): Promise<Response> {
  const { context, service, query } = call;
  const [name, { ifUnchanged, ...body }] = [nameOf(call), call.body];
  const permissions = body.permissions.map((one, at) => {
    const range = toRange(one, `permissions[${at}]`);
    if (range.end === null && range.start.length === 0)
      throw new ApiError("INVALID_KEY", `permissions[${at}] has an empty key, but isn't a range`);
    return { ...range, reads: one.verbs.includes("read"), writes: one.verbs.includes("write") };
  });
  const directory = await service.users.change(context, {
    action: "putRole",
    about: { role: name, ...body },
    edit: (before) => {
      if (query.create === true && before.roles.some((one) => one.name === name))
        throw new ApiError("ROLE_EXISTS", `a role is already named ${JSON.stringify(name)}`);
      const after = withRole(before, { name, permissions, managedBy: body.managedBy });
      const roleIn = (all: typeof before): RoleInfo => describeRole(getRole(all, name));
      if (ifUnchanged) checkUnchanged("role", roleIn(before), [ifUnchanged, roleIn(after)]);
      return after;
    },
  });
  return jsonResponse(describeRole(getRole(directory, name)));
}

function checkLeaseBlock({ leaseBlocks }: Call["service"], namespace: string): void {
  const owner = leaseBlocks.ownerFor(namespace) ?? namespace;
  if (owner === namespace) return;
  const why = `this namespace would share its lease IDs with ${JSON.stringify(owner)}`;
  throw new ApiError("INVALID_BODY", `${why}: choose another name`);
}

export const userRoutes: readonly Route[] = [
  route({
    method: "GET",
    url: "/v1/users",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: { summary: "List the users", response: { 200: userListSchema } },
    handler: async ({ context, service }) =>
      jsonResponse({ users: (await service.users.all(context)).users.map(describeUser) }),
  }),
  route({
    method: "GET",
    url: "/v1/users/:name",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: { summary: "Get a user", params, response: { 200: userInfoSchema } },
    handler: async (call) =>
      jsonResponse(describeUser(await call.service.users.user(call.context, nameOf(call)))),
  }),
  route({
    method: "PUT",
    url: "/v1/users/:name",
    kind: "admin",
    access: "admin",
    mutates: true,
    jsonBytesMax: BODY_BYTES_MAX,
    schema: {
      summary: "Create or replace a user",
      params,
      querystring: { create: Type.Boolean({ description: "Fail if the user exists" }) },
      body: userRequestSchema,
      response: { 200: userInfoSchema },
    },
    handler: putUser,
  }),
  route({
    method: "DELETE",
    url: "/v1/users/:name",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Delete a user",
      params,
      response: { 204: noContent("The user is deleted") },
    },
    handler: async (call) => {
      const user = nameOf(call);
      await call.service.users.change(call.context, {
        action: "deleteUser",
        about: { user },
        edit: (before) => withoutUser(before, user),
      });
      return deleted;
    },
  }),
  route({
    method: "DELETE",
    url: "/v1/tenants/history",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Hide a deleted tenant's history from clients that can't read the whole store",
      querystring: { prefix: Type.String({ description: "The tenant's prefix. Required" }) },
      response: { 204: noContent("The history is hidden") },
    },
    handler: async ({ context, service, query: { prefix } }) => {
      if (!prefix) throw new ApiError("INVALID_PARAMETER", "set prefix to the tenant's prefix");
      const entry = { action: "hideHistory", about: { prefix } };
      await service.users.change(context, { ...entry, edit: (before) => before, hides: prefix });
      return deleted;
    },
  }),
  route({
    method: "GET",
    url: "/v1/roles",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: { summary: "List the roles", response: { 200: roleListSchema } },
    handler: async ({ context, service }) =>
      jsonResponse({ roles: (await service.users.all(context)).roles.map(describeRole) }),
  }),
  route({
    method: "GET",
    url: "/v1/roles/:name",
    kind: "admin",
    access: "admin",
    mutates: false,
    schema: { summary: "Get a role", params, response: { 200: roleInfoSchema } },
    handler: async (call) =>
      jsonResponse(describeRole(await call.service.users.role(call.context, nameOf(call)))),
  }),
  route({
    method: "PUT",
    url: "/v1/roles/:name",
    kind: "admin",
    access: "admin",
    mutates: true,
    jsonBytesMax: BODY_BYTES_MAX,
    partsLimit: () => ({
      partsMax: ROLE_PARTS_MAX,
      tooMany: () => new ApiError("TOO_MANY_USERS", "the role has too many permissions"),
    }),
    schema: {
      summary: "Create or replace a role",
      params,
      querystring: { create: Type.Boolean({ description: "Fail if the role exists" }) },
      body: roleRequestSchema,
      response: { 200: roleInfoSchema },
    },
    handler: putRole,
  }),
  route({
    method: "DELETE",
    url: "/v1/roles/:name",
    kind: "admin",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Delete a role, and revoke it from all users",
      params,
      response: { 204: noContent("The role is deleted") },
    },
    handler: async (call) => {
      const role = nameOf(call);
      await call.service.users.change(call.context, {
        action: "deleteRole",
        about: { role },
        edit: (before) => withoutRole(before, role),
      });
      return deleted;
    },
  }),
];
