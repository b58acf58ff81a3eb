/** Generates and hashes passwords like `kv users`. Web Crypto has no scrypt. */
import { passwordHashFormat } from "@kvcluster/protocol";
import { scryptAsync } from "@noble/hashes/scrypt.js";
import { bytesToHex, randomBytes } from "@noble/hashes/utils.js";
import { fromBytes } from "../data/byte-string.ts";

const SECRET_BYTES = 24;

/** @param chosen empty to generate a password */
export async function newPassword(chosen: string): Promise<{ password: string; hash: string }> {
  const { prefix, cost, saltBytes, keyBytes, tagBytes } = passwordHashFormat;
  const salt = randomBytes(saltBytes);
  const password =
    chosen || bytesToHex(salt.subarray(0, tagBytes)) + bytesToHex(randomBytes(SECRET_BYTES));
  const key = await scryptAsync(password, salt, { ...cost, dkLen: keyBytes });
  const parts = [salt, key].map((bytes) => btoa(fromBytes(bytes)).replaceAll("=", ""));
  return { password, hash: prefix + parts.join("$") };
}
