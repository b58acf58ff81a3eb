/** The optional native add-on. */
export { addon, type CipherAddon, type StorageAddon, type Table } from "./addon.ts";
