/**
 * The secrets by which the nodes of a cluster know each other. During a rotation the file has two,
 * one per line: a node proves itself with the first and accepts both, so nodes can load the file in
 * any order.
 */
import { createHash } from "node:crypto";
import { readSecretFile } from "./auth-files.ts";
import { AuthConfigurationError } from "./failures.ts";
import type { WatchedSource } from "./watched-files.ts";

/** The new one and the one before it. */
export const PEER_SECRETS_MAX = 2;

/** A shorter one could be guessed from a recorded handshake. */
const SECRET_BYTES_MIN = 32;

/** Random bytes are one secret, whatever line breaks they hold. */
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

/** @throws AuthConfigurationError naming the file, never what is in it */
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

/** @param path undefined: there are no peers */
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
