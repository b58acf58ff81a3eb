/**
 * A well-formed sample request for every route that needs a token, which only access control can
 * reject. A new route needs an entry here, or the authorization matrix fails.
 */
import type { Verb } from "@kvcluster/protocol";
import type { InjectOptions } from "fastify";
import type { RegisteredRoute } from "./matrix.test-kit.ts";

export interface Sample {
  readonly verb: Verb;
  readonly request: InjectOptions;
}

function json(method: "POST" | "PUT" | "PATCH", url: string, body: object): InjectOptions {
  return {
    method,
    url,
    payload: JSON.stringify(body),
    headers: { "content-type": "application/json" },
  };
}

const member = {
  id: 1,
  incarnation: "1".repeat(32),
  name: "node-1",
  role: "voter",
  peerAddress: "127.0.0.1:5101",
  clientAddress: "http://127.0.0.1:5001",
};

const learner = {
  incarnation: "9".repeat(32),
  featureVersionSupported: 1,
  name: "node-9",
  peerAddress: "127.0.0.1:5109",
  clientAddress: "http://127.0.0.1:5009",
};

const batch = { operations: [{ type: "put", key: "app/a", value: "YQ==" }] };
const transaction = { success: batch.operations };
const joining = { clusterId: "0".repeat(32), nodeId: 2, members: [member] };
const addresses = { peerAddress: "127.0.0.1:6101" };

function admin(request: InjectOptions): Sample {
  return { verb: "admin", request };
}

const samples: Readonly<Record<string, Sample>> = {
  "GET /v1/kv/{key}": { verb: "read", request: { method: "GET", url: "/v1/kv/app/a" } },
  "HEAD /v1/kv/{key}": { verb: "read", request: { method: "HEAD", url: "/v1/kv/app/a" } },
  "PUT /v1/kv/{key}": {
    verb: "write",
    request: { method: "PUT", url: "/v1/kv/app/a", payload: "x" },
  },
  "DELETE /v1/kv/{key}": { verb: "write", request: { method: "DELETE", url: "/v1/kv/app/a" } },
  "GET /v1/kv": { verb: "read", request: { method: "GET", url: "/v1/kv?prefix=app/" } },
  "GET /v1/watch": { verb: "read", request: { method: "GET", url: "/v1/watch?prefix=app/" } },
  "DELETE /v1/kv": { verb: "write", request: { method: "DELETE", url: "/v1/kv?prefix=app/" } },
  "POST /v1/batch": { verb: "write", request: json("POST", "/v1/batch", batch) },
  "POST /v1/txn": { verb: "write", request: json("POST", "/v1/txn", transaction) },
  "POST /v1/leases": { verb: "write", request: json("POST", "/v1/leases", { ttlMs: 5000 }) },
  "GET /v1/leases": { verb: "read", request: { method: "GET", url: "/v1/leases" } },
  "GET /v1/leases/:id": { verb: "read", request: { method: "GET", url: "/v1/leases/7" } },
  "DELETE /v1/leases/:id": { verb: "write", request: { method: "DELETE", url: "/v1/leases/7" } },
  "POST /v1/leases/:id/renew": {
    verb: "write",
    request: { method: "POST", url: "/v1/leases/7/renew" },
  },
  "POST /v1/compact": admin(json("POST", "/v1/compact", { revision: 1 })),
  "GET /v1/cluster": admin({ method: "GET", url: "/v1/cluster" }),
  "GET /v1/shards": admin({ method: "GET", url: "/v1/shards" }),
  "PUT /v1/shards": admin(json("PUT", "/v1/shards", { prefixes: [], shards: [] })),
  "POST /v1/shards/recover": admin(
    json("POST", "/v1/shards/recover", {
      shards: ["a", "b"].map((name) => ({
        clusterId: name.repeat(32),
        members: [{ name, peerAddress: "127.0.0.1:1" }],
      })),
    }),
  ),
  "POST /v1/shards/move": admin(json("POST", "/v1/shards/move", { prefix: "a/", shard: 0 })),
  "DELETE /v1/shards/move": admin({ method: "DELETE", url: "/v1/shards/move" }),
  "GET /v1/shards/locate": admin({ method: "GET", url: "/v1/shards/locate?key=k" }),
  "GET /v1/cluster/history": admin({ method: "GET", url: "/v1/cluster/history?own=true" }),
  "GET /v1/cluster/watches": admin({ method: "GET", url: "/v1/cluster/watches?own=true" }),
  "GET /v1/cluster/tenants": admin({ method: "GET", url: "/v1/cluster/tenants?own=true" }),
  "GET /v1/cluster/security": admin({ method: "GET", url: "/v1/cluster/security?own=true" }),
  "POST /v1/cluster/bootstrap": admin({ method: "POST", url: "/v1/cluster/bootstrap" }),
  "POST /v1/cluster/join": admin(json("POST", "/v1/cluster/join", joining)),
  "GET /v1/cluster/members": admin({ method: "GET", url: "/v1/cluster/members" }),
  "POST /v1/cluster/members": admin(json("POST", "/v1/cluster/members", learner)),
  "POST /v1/cluster/members/:id/promote": admin({
    method: "POST",
    url: "/v1/cluster/members/1/promote",
  }),
  "POST /v1/cluster/members/:id/demote": admin({
    method: "POST",
    url: "/v1/cluster/members/1/demote",
  }),
  "DELETE /v1/cluster/members/:id": admin({ method: "DELETE", url: "/v1/cluster/members/9" }),
  "PATCH /v1/cluster/members/:id": admin(json("PATCH", "/v1/cluster/members/1", addresses)),
  "POST /v1/cluster/leader": admin(json("POST", "/v1/cluster/leader", {})),
  "POST /v1/cluster/drain": admin({ method: "POST", url: "/v1/cluster/drain" }),
  "POST /v1/cluster/members/:id/drain": admin({
    method: "POST",
    url: "/v1/cluster/members/1/drain",
  }),
  "GET /v1/load": admin({ method: "GET", url: "/v1/load" }),
  "PUT /v1/cluster/log-level": admin({
    method: "PUT",
    url: "/v1/cluster/log-level",
    payload: { level: "debug", durationMs: 1 },
  }),
  "GET /v1/cluster/members/:id/profile": admin({
    method: "GET",
    url: "/v1/cluster/members/1/profile",
  }),
  "GET /v1/revision": { verb: "read", request: { method: "GET", url: "/v1/revision?timeMs=1" } },
  "GET /v1/access": { verb: "read", request: { method: "GET", url: "/v1/access" } },
  "GET /v1/access/rules": admin({ method: "GET", url: "/v1/access/rules?verb=write&key=app/a" }),
  "GET /v1/users": admin({ method: "GET", url: "/v1/users" }),
  "GET /v1/users/:name": admin({ method: "GET", url: "/v1/users/app" }),
  "PUT /v1/users/:name": admin(json("PUT", "/v1/users/app", { roles: [] })),
  "DELETE /v1/users/:name": admin({ method: "DELETE", url: "/v1/users/app" }),
  "GET /v1/roles": admin({ method: "GET", url: "/v1/roles" }),
  "GET /v1/roles/:name": admin({ method: "GET", url: "/v1/roles/app" }),
  "PUT /v1/roles/:name": admin(json("PUT", "/v1/roles/app", { permissions: [] })),
  "DELETE /v1/roles/:name": admin({ method: "DELETE", url: "/v1/roles/app" }),
  "DELETE /v1/tenants/history": admin({ method: "DELETE", url: "/v1/tenants/history?prefix=a/" }),
  "GET /v1/backup": admin({ method: "GET", url: "/v1/backup" }),
  "POST /v1/backup/flush": admin({ method: "POST", url: "/v1/backup/flush" }),
  "POST /v1/backup/full": admin({ method: "POST", url: "/v1/backup/full" }),
  "POST /v1/backup/demote": admin({ method: "POST", url: "/v1/backup/demote" }),
  "POST /v1/backup/promote": admin({ method: "POST", url: "/v1/backup/promote" }),
  "GET /v1/status": admin({ method: "GET", url: "/v1/status" }),
  "GET /v1/maintenance/hash": admin({ method: "GET", url: "/v1/maintenance/hash" }),
  "GET /v1/maintenance/snapshot": admin({ method: "GET", url: "/v1/maintenance/snapshot" }),
};

/**
 * Returns a route's sample request.
 * @throws Error if it has none, since every route needs one
 */
export function sampleOf({ method, url }: RegisteredRoute): Sample {
  const sample = samples[`${method} ${url}`];
  if (sample !== undefined) return sample;
  throw new Error(
    `${method} ${url} has no sample in tests/integration/auth-matrix/samples.test-kit.ts`,
  );
}

/**
 * Reports whether a route needs a permission on specific keys. Lease routes don't: any writer may
 * call them, and their effects are checked per key (node/src/api/http/routes/leases.test.ts).
 */
export function isBoundToKeys(route: RegisteredRoute): boolean {
  return !route.url.startsWith("/v1/leases") && !isForAnyVerb(route);
}

/** Reports whether a route accepts a token with any verb on any key, as `/v1/access` does. */
export function isForAnyVerb(route: RegisteredRoute): boolean {
  return ["/v1/access", "/v1/revision"].includes(route.url) || needsNoGrant(route);
}

/** Reports whether a route accepts any valid token, and filters its response by the grants. */
export function needsNoGrant({ method, url }: RegisteredRoute): boolean {
  return method === "GET" && url.startsWith("/v1/leases");
}

/** Returns the sample requests whose routes no longer exist. */
export function staleSamples(routes: readonly RegisteredRoute[]): string[] {
  const names = new Set(routes.map(({ method, url }) => `${method} ${url}`));
  return Object.keys(samples).filter((name) => !names.has(name));
}
