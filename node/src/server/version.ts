/** The version of KVCluster, read from package.json. */
import { readFileSync } from "node:fs";
import { findPackageJSON } from "node:module";

const manifest: unknown = JSON.parse(
  readFileSync(findPackageJSON(import.meta.url) ?? "package.json", "utf8"),
);

function versionOf(value: unknown): string {
  const isManifest = typeof value === "object" && value !== null && "version" in value;
  if (isManifest && typeof value.version === "string") return value.version;
  throw new TypeError("package.json has no version");
}

/** The version of KVCluster, for example `0.1.0`. */
export const version: string = versionOf(manifest);
