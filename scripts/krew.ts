/**
 * Packages `kubectl kv` for krew, kubectl's plugin manager: an archive for each platform, and a
 * manifest that lists them. The plugin is the `kv` executable under another name.
 */
import { createHash } from "node:crypto";
import { chmodSync, copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { stringify } from "yaml";
import { packDirectory } from "./archives.ts";

const root = join(import.meta.dirname, "..");
const PROGRAM = "kubectl-kv";

export interface PluginArchive {
  /** The platform, such as `linux-x64`. */
  readonly platform: string;
  readonly path: string;
}

/**
 * Packs `kv` as a kubectl plugin.
 * @returns the archive, in the executable's directory
 */
export function packPlugin(executable: string, platform: string): PluginArchive {
  const directory = mkdtempSync(join(tmpdir(), "kv-krew-"));
  try {
    copyFileSync(executable, join(directory, PROGRAM));
    chmodSync(join(directory, PROGRAM), 0o755);
    copyFileSync(join(root, "LICENSE"), join(directory, "LICENSE"));
    const path = join(executable, "..", `${PROGRAM}-${platform}.tar.gz`);
    packDirectory(directory, [PROGRAM, "LICENSE"], path);
    return { platform, path };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

const DESCRIPTION = `Reads and writes the keys of a KVCluster by its name, through the API server:
no port-forward and no secret to copy. It also shows the members, restarts them, takes
backups, opens the web console and collects what others need to help.
`;

const caveats = `On a Mac, sign the program before its first start:
  codesign --sign - "$(readlink "$(command -v ${PROGRAM})")"
`;

function platformOf({ platform, path }: PluginArchive, url: string | null): object {
  const [os, arch] = platform.split("-");
  const name = basename(path);
  return {
    selector: { matchLabels: { os, arch: arch === "x64" ? "amd64" : arch } },
    uri: url === null ? name : `${url}/${name}`,
    sha256: createHash("sha256").update(readFileSync(path)).digest("hex"),
    bin: PROGRAM,
  };
}

/**
 * Builds the krew manifest.
 * @param url the release's download URL, or null for local files
 */
export function krewManifest(
  archives: readonly PluginArchive[],
  { version, url }: { readonly version: string; readonly url: string | null },
): string {
  return stringify({
    apiVersion: "krew.googlecontainertools.github.com/v1alpha2",
    kind: "Plugin",
    metadata: { name: "kv" },
    spec: {
      version: `v${version}`,
      ...(url === null ? {} : { homepage: url }),
      shortDescription: "Use and operate KVClusters",
      description: DESCRIPTION,
      caveats,
      platforms: archives.map((archive) => platformOf(archive, url)),
    },
  });
}
