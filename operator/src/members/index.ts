/** Exports of everything that speaks to the nodes of a store. */
export { StoreMembers } from "./store-members.ts";
