/** Generates and hashes the passwords of users, for `kv users` and the operator. */
import { createHash, randomBytes, scrypt } from "node:crypto";
import { PASSWORD_ID_CHARS, passwordHashFormat } from "@kvcluster/protocol";

const SECRET_BYTES = 24;

/** Returns a password of 64 hexadecimal digits, and its hash. */
export async function generatePassword(): Promise<{ password: string; hash: string }> {
  const salt = randomBytes(passwordHashFormat.saltBytes);
  const tag = salt.toString("hex", 0, passwordHashFormat.tagBytes);
  const password = tag + randomBytes(SECRET_BYTES).toString("hex");
  return { password, hash: await hashPassword(password, salt) };
}

/** Returns the hash of a password. The default salt is random. */
export function hashPassword(
  password: string,
  salt: Uint8Array = randomBytes(passwordHashFormat.saltBytes),
): Promise<string> {
  const { prefix, cost, keyBytes } = passwordHashFormat;
  return new Promise((resolve, reject) => {
    scrypt(password, salt, keyBytes, cost, (error, key) => {
      if (error === null) resolve(prefix + [salt, key].map(toBase64).join("$"));
      else reject(error);
    });
  });
}

/** Returns the ID under which a user's `passwordIds` list a hash. */
export function passwordId(hash: string): string {
  return createHash("sha256").update(hash).digest("hex").slice(0, PASSWORD_ID_CHARS);
}

function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64").replaceAll("=", "");
}
