/** Exports of the service: typed calls for every API, and the ports that it needs. */

export { type Backup, encodeBackup } from "./admin/backup.ts";
export type { OwnHistory } from "./admin/cluster.ts";
export { type Health, type HealthPath, isHealthPath } from "./admin/health.ts";
export type { PeerQueries, Scope } from "./admin/member-queries.ts";
export { ApiError } from "./api-error.ts";
export type { Actor, Audit, AuditEntry, AuditStats, Peer } from "./audit.ts";
export type {
  AccessQuestion,
  Authorizer,
  ClientCertificate,
  Deed,
  Identity,
  KeyRange,
  Need,
} from "./authorization.ts";
export type { Caller, Position } from "./gate.ts";
export { keyToJson } from "./kv/json-key.ts";
export type { GetResult, KeyOfRange, RangePage, StoredKey } from "./kv/keys.ts";
export type {
  ClientComparison,
  ClientOperation,
  ClientTransaction,
} from "./kv/transaction-shape.ts";
export type { TransactionResult } from "./kv/transactions.ts";
export { batchTooLarge } from "./kv/writes.ts";
export { type Holder, ifCreatedAt, type Waiter } from "./lease/locks.ts";
export type { ClientUsage } from "./limits/clients.ts";
export { type ApiLog, LineLimit, limitErrorLines } from "./limits/log-limit.ts";
export { MemoryBudget, type MemoryClient, type MemoryUsage } from "./limits/memory-budget.ts";
export { Scheduler, TaskQueue } from "./limits/scheduler.ts";
export { Semaphore } from "./limits/semaphore.ts";
export type { Consistency, StaleLimit, StateAge } from "./replica/port.ts";
export type { Sealer } from "./sealer.ts";
export { type PublicFacts, Service } from "./service.ts";
export { codeOf, toApiError } from "./to-api-error.ts";
export type { Change } from "./watch/changes.ts";
export type { WatchStats } from "./watch/hub.ts";
export {
  type EventBatch,
  PROGRESS_INTERVAL_MS,
  type WatchEncoder,
  type WatchStream,
} from "./watch/stream.ts";
export type { Watch, WatchRequest } from "./watch/watch.ts";
