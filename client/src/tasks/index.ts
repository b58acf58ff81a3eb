/** Administrative tasks that `kv` and the console share. They must run in a browser, too. */
export { deleteTenant, exclusiveRoles, ignoreMissing, type TenantStore } from "./delete-tenant.ts";
export {
  type Mode,
  type PlannedKey,
  type PlannedWrite,
  type PrefixPlan,
  planRestore,
  type RestoreParts,
  Tally,
} from "./prefix-plan.ts";
export { type Batch, isBatchFull, PrefixWriter } from "./prefix-writer.ts";
export { type KeyBounds, shardsFor, TenantScope } from "./tenant-scope.ts";
export { CHOSEN_PASSWORD_PATTERN, ownRole } from "./users.ts";
