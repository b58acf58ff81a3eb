/**
 * Mounts of the user's that would hide what the operator mounts. With another volume over the data
 * directory, a node would be taken for one that lost its data, and replaced; then the next one
 * would be rolled. Such a mount is left out and told.
 */
import type { KVCluster, NamedPiece } from "../../api/types.ts";
import { paths } from "../../names.ts";

const ownDirectories: readonly string[] = [paths.volume, "/etc/kvcluster"];

/** The absolute path without empty parts, `.` and `..`. */
function normalize(path: string): string {
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}

export function hidesOwn({ mountPath }: NamedPiece): boolean {
  const path = normalize(String(mountPath));
  return ownDirectories.some((directory) => path === directory || path.startsWith(`${directory}/`));
}

/** The mounts that are left out, in words that say what to do. */
export function mountFaults({ spec }: KVCluster): readonly string[] {
  return (spec.podTemplate.volumeMounts ?? [])
    .filter(hidesOwn)
    .map(
      ({ name, mountPath }) =>
        `spec.podTemplate.volumeMounts: ${name} at ${mountPath} would hide files of the node and ` +
        `is left out: mount it outside of ${ownDirectories.join(" and ")}`,
    );
}
