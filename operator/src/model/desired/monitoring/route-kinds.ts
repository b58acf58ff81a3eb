/** The values of the metrics' label `route`. Written by `make generate`: don't edit it. */

/** The routes that have a method of the kind read or list. */
export const readRoutes: readonly string[] = [
  "/etcdserverpb.KV/Range",
  "/etcdserverpb.KV/RangeStream",
  "/etcdserverpb.Lease/LeaseLeases",
  "/etcdserverpb.Lease/LeaseTimeToLive",
  "/v1/kv",
  "/v1/kv/{key}",
  "/v1/leases",
  "/v1/leases/{id}",
  "/v3electionpb.Election/Leader",
];

/** The routes that have a method of the kind write or transaction. */
export const writeRoutes: readonly string[] = [
  "/etcdserverpb.KV/DeleteRange",
  "/etcdserverpb.KV/Put",
  "/etcdserverpb.KV/Txn",
  "/etcdserverpb.Lease/LeaseGrant",
  "/etcdserverpb.Lease/LeaseRevoke",
  "/v1/batch",
  "/v1/kv",
  "/v1/kv/{key}",
  "/v1/leases",
  "/v1/leases/{id}",
  "/v1/leases/{id}/renew",
  "/v1/txn",
  "/v3electionpb.Election/Proclaim",
  "/v3electionpb.Election/Resign",
  "/v3lockpb.Lock/Unlock",
];
