/** The simulated values. Each names the write that stored it, and is bound to its key. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { fromBound, toBound } from "../../../node/src/kv/index.ts";
import type { Sealer } from "../../../node/src/service/index.ts";

export const TAG_BYTES = 16;

function fingerprint(parameters: string, body: Uint8Array): Buffer {
  return hash("sha256", parameters + toBound(body), "buffer").subarray(0, TAG_BYTES);
}

/** Stores `KEY=VALUE` and a tag instead of encrypting, so that the checks can read the log. */
export const sealer: Sealer = {
  fingerprint,
  isFingerprintOf: (made, parameters, body) => fingerprint(parameters, body).equals(made),
  seal: (key, value) => Buffer.concat([key, fromBound("="), value, fingerprint("", value)]),
  open: (key, sealed) => {
    assert.equal(toBound(sealed.subarray(0, key.length + 1)), `${toBound(key)}=`);
    return Buffer.from(sealed.subarray(key.length + 1, -TAG_BYTES));
  },
};

export function valueOfWrite(id: string, bytes: number): Uint8Array {
  return fromBound(`<${id}>`.padEnd(bytes, "."));
}

/** Returns the ID of the write that made a plain or sealed value. A lock's value has none. */
export function writeOfValue(value: Uint8Array | undefined): string | undefined {
  return value && /<(t\/\w+\/\d+)>/.exec(toBound(value.subarray(0, 64)))?.[1];
}
