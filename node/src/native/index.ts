/** The optional native add-on. */
export { addon, type CipherAddon, type StorageAddon } from "./addon.ts";
