/** Exports of the service: typed calls for every API, and the ports that it needs. */
export { ApiError } from "./api-error.ts";
export type { Actor, Audit, AuditEntry, AuditStats, Peer } from "./audit.ts";
export type {
  AccessQuestion,
  Authorizer,
  ClientCertificate,
  ClusterQuestion,
  Deed,
  Identity,
  KeyRange,
  Need,
} from "./authorization.ts";
export { type Backup, encodeBackup } from "./backup.ts";
export type { Consistency, StaleLimit, StateAge } from "./catch-up.ts";
export type { Change } from "./changes.ts";
export type { ClientUsage } from "./clients.ts";
export type { OwnHistory } from "./cluster.ts";
export type { Caller, Position } from "./gate.ts";
export { type Health, type HealthPath, isHealthPath } from "./health.ts";
export { keyToJson } from "./json-key.ts";
export type { GetResult, KeyOfRange, RangePage, StoredKey } from "./keys.ts";
export { type ApiLog, LineLimit, limitErrorLines } from "./line-limit.ts";
export { type Holder, ifCreatedAt, type Waiter } from "./locks.ts";
export type { MemberAddress } from "./other-members.ts";
export { PageSlots } from "./page-slots.ts";
export { ReadTurns } from "./read-turns.ts";
export type { Sealer } from "./sealer.ts";
export { type PublicFacts, Service } from "./service.ts";
export { codeOf, toApiError } from "./to-api-error.ts";
export type { ClientComparison, ClientOperation, ClientTransaction } from "./transaction-shape.ts";
export type { TransactionResult } from "./transactions.ts";
export { UploadBudget } from "./upload-budget.ts";
export type { WatchRoom } from "./watch-room.ts";
export type { Watch, WatchRequest, WatchStats } from "./watches.ts";
export { batchTooLarge } from "./writes.ts";
