/**
 * Verifies and unpacks the Node project's own builds, which released executables embed. The chain
 * of trust is: a key fingerprint in this file, its signature on the list of checksums, and the
 * checksum of an archive. The downloaded files are all untrusted, including the keyring.
 *
 * https://github.com/nodejs/node#verifying-binaries
 */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { PINNED_VERSION } from "./node-runtime.js";

/** Primary keys of Node's releasers: https://github.com/nodejs/node#release-keys */
const RELEASE_KEYS: readonly string[] = [
  "108F52B48DB57BB0CC439B2997B01419BD92F80A",
  "5BE8A3F6C8A5C01D106C0AD820B1A390B168D356",
  "655F3B5C1FB3FA8D1A0CA6BDE4A7D232B936D2FD",
  "890C08DB8579162FEE0DF9DB8BEAB4DFCF555EF4",
  "8FCCA13FEF1D0C2E91008E09770F7A9A5AE15600",
  "A363A499291CBBC940DD62E41F10027AF002F8B0",
  "C82FA3AE1CBEDC6BE46B9360C43CEC45C17AB93C",
  "CC68F5A3106FF448322E48ED27F5E38D5B0A215F",
  "DD792F5973C6DE52C432CBDAC77ABFA00DDBF2B7",
];

export interface NodeDistribution {
  /** The directory of `pubring.kbx`, `SHASUMS256.txt.asc` and `node-vVERSION-PLATFORM.tar.gz`. */
  readonly directory: string;
  /** Fingerprints of the primary keys that may sign the checksums. Default: Node's releasers. */
  readonly trustedKeys?: readonly string[];
}

/** Verifies the signature of Node's checksums, and returns only the text that it covers. */
function readSignedChecksums({ directory, trustedKeys = RELEASE_KEYS }: NodeDistribution): string {
  const signed = resolve(directory, "SHASUMS256.txt.asc");
  const keyring = resolve(directory, "pubring.kbx");
  const args = ["--keyring", keyring, "--status-fd", "3", "--output", "-", signed];
  const { error, status, stdout, stderr, output } = spawnSync("gpgv", args, {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "pipe", "pipe"],
  });
  if (error !== undefined) throw new Error("Verifying Node requires gpgv", { cause: error });
  if (status !== 0) throw new Error(`Couldn't verify the signature of ${signed}:\n${stderr}`);
  // Split gpg's output only at newlines. A regex would also split at U+2028 in a key's user ID.
  const valid = output[3]?.split("\n").find((line) => line.startsWith("[GNUPG:] VALIDSIG "));
  // The last field of VALIDSIG is the primary key, even if a subkey signed (GnuPG's doc/DETAILS).
  const signer = valid?.split(" ").at(-1);
  if (signer === undefined || !trustedKeys.includes(signer)) {
    throw new Error(`${signed} is signed by ${signer}, which isn't one of Node's release keys`);
  }
  return stdout;
}

/**
 * Unpacks the pinned version of Node for a platform into `target`.
 *
 * @returns The path of the binary.
 * @throws If the archive doesn't match a checksum that a trusted key has signed.
 */
export function unpackOfficialNode(
  distribution: NodeDistribution,
  platform: string,
  target: string,
): string {
  const checksums = readSignedChecksums(distribution).split("\n");
  const name = `node-v${PINNED_VERSION}-${platform}`;
  const archive = readFileSync(join(distribution.directory, `${name}.tar.gz`));
  const digest = createHash("sha256").update(archive).digest("hex");
  if (!checksums.includes(`${digest}  ${name}.tar.gz`)) {
    throw new Error(`${name}.tar.gz doesn't match the signed checksums (its SHA-256 is ${digest})`);
  }
  // Unpacks the bytes that were verified, not the file, which could have changed since.
  execFileSync("tar", ["-xzf", "-", "-C", target, `${name}/bin/node`], { input: archive });
  return join(target, name, "bin/node");
}
