/**
 * The secrets with which the nodes of a cluster authenticate each other. During a rotation the file
 * has two, one per line: a node uses the first and accepts both, so nodes can reload in any order.
 */
import { createHash } from "node:crypto";
import { readSecretFile } from "./auth-files.ts";
import { AuthConfigurationError } from "./failures.ts";
import type { WatchedSource } from "./watched-files.ts";

/** Maximum number of peer secrets: the new one and the previous one. */
export const PEER_SECRETS_MAX = 2;

/** Minimum size of a peer secret. A shorter one could be guessed from a recorded handshake. */
const SECRET_BYTES_MIN = 32;

/** Reports whether a file is text. Binary data is one secret, even if it has line breaks. */
function isText(bytes: Buffer): boolean {
  return /^[\x20-\x7e\r\n]*$/.test(bytes.toString("latin1"));
}

function linesOf(bytes: Buffer): readonly Buffer[] {
  return bytes
    .toString("latin1")
    .split(/\r?\n/)
    .filter((line) => line !== "")
    .map((line) => Buffer.from(line, "latin1"));
}

/**
 * Parses peer secrets.
 * @throws AuthConfigurationError naming the file, but not its contents
 */
export function parsePeerSecrets(bytes: Buffer, path: string): readonly Uint8Array[] {
  const secrets = isText(bytes) ? linesOf(bytes) : [bytes];
  if (secrets.length === 0 || secrets.length > PEER_SECRETS_MAX) {
    throw new AuthConfigurationError(
      `${path} has ${secrets.length} peer secrets: it needs one, or during a rotation ` +
        `${PEER_SECRETS_MAX}, each on a line of its own`,
    );
  }
  const short = secrets.find(({ length }) => length < SECRET_BYTES_MIN);
  if (short === undefined) return secrets;
  throw new AuthConfigurationError(
    `${path}: a peer secret has ${short.length} bytes, it needs at least ${SECRET_BYTES_MIN}`,
  );
}

/**
 * Returns the reloadable source of peer secrets.
 * @param path undefined without peers
 */
export function peerSecretsSource(path: string | undefined): WatchedSource<readonly Uint8Array[]> {
  return {
    name: "peerSecrets",
    read: async () => {
      if (path === undefined) return { digest: "", make: () => [] };
      const bytes = await readSecretFile(path);
      return {
        digest: createHash("sha256").update(bytes).digest("hex"),
        make: () => parsePeerSecrets(bytes, path),
      };
    },
  };
}
