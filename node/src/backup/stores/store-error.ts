/**
 * Translates the errors of the file system and the SDK. Messages end up in Kubernetes conditions,
 * so they are short, and omit what changes with each attempt: IDs, addresses and object names.
 */
import { getSystemErrorMap } from "node:util";
import { ArchiveError } from "../../archive/index.ts";
import type { StoreLocation } from "./store-url.ts";

const MESSAGE_LENGTH_MAX = 400;
const DENIED = /^(EACCES|EPERM|EROFS)$/;
const CODE = /^[A-Za-z][\w.]{0,63}$/;

/** Returns a nested property as text, or "" if there is none. */
export function fieldOf(error: unknown, ...path: readonly string[]): string {
  return String(path.reduce((value, name) => Reflect.get(Object(value), name), error) ?? "");
}

/**
 * Converts an error.
 * @param call the attempted operation, named in the message if denied
 */
export function toArchiveError(
  cause: unknown,
  location: StoreLocation,
  call: string,
): ArchiveError {
  const [code, reason] = describe(cause);
  const where = location.type === "s3" ? `bucket ${location.bucket}` : location.path;
  const isDenied = fieldOf(cause, "$metadata", "httpStatusCode") === "403" || DENIED.test(code);
  const action = fieldOf(cause, "action");
  const denial = isDenied ? `the ${call}${action && ` (s3:${action})`} is denied: ` : "";
  const message = `${where}: ${denial}${reason.slice(0, MESSAGE_LENGTH_MAX)}`;
  return new ArchiveError(code, message, { cause });
}

function describe(error: unknown): readonly [code: string, reason: string] {
  if (error instanceof ArchiveError) return [error.code, error.message];
  const code = fieldOf(error, "code");
  const system = [...getSystemErrorMap().values()].find(([name]) => name === code);
  if (system !== undefined) return system;
  const message = withoutIds(fieldOf(error, "message").slice(0, 4 * MESSAGE_LENGTH_MAX));
  if (CODE.test(code)) return [code, message];
  const name = fieldOf(error, "name");
  const status = fieldOf(error, "$metadata", "httpStatusCode");
  if (status === "") return [CODE.test(name) ? name : "Error", message];
  const serverCode = fieldOf(error, "Code") || fieldOf(error, "Error", "Code");
  if (!CODE.test(serverCode)) {
    return [`HTTP_${status}`, `the response has status ${status} and isn't an S3 document`];
  }
  const region = fieldOf(error, "$response", "headers", "x-amz-bucket-region");
  const hint = status === "301" && region !== "" ? `; the bucket is in ${region}` : "";
  return [serverCode, `${message} (HTTP ${status}${hint})`];
}

/** Removes IDs, times, object names and proxy passwords from an error message. */
function withoutIds(message: string): string {
  return message
    .replaceAll(/\/\/[^\s/]*@/g, "//")
    .replaceAll(/(arn:[\w-]+:s3:::[^/\s]+\/)[^\s"]+/g, "$1*")
    .replaceAll(/((?:request|host|trace)[ _-]?id\W{1,3})[\w+/=-]+/gi, "$1*")
    .replaceAll(/\d{4}-?\d\d-?\d\dT[\d:.]+Z|[\da-f-]{16,}/gi, "*")
    .replaceAll(/[\s\p{Cc}]+/gu, " ")
    .trim();
}
