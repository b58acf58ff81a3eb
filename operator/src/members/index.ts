/** Exports of everything that speaks to the nodes of a store. */
export { MembersError } from "./members-error.ts";
export { StoreMembers } from "./store-members.ts";
