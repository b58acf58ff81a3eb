/**
 * Memory for short messages. A buffer of its own costs a message more than its encoding, and in
 * Node's pool it would keep 64 KiB alive. Here it keeps at most the size of a small response.
 */
import { SMALL_RESPONSE_BYTES } from "./method.ts";

let slab = Buffer.alloc(0);
let used = 0;

/** Returns uninitialized memory, which is never handed out again. */
export function allocateMessage(bytes: number): Buffer {
  if (bytes > SMALL_RESPONSE_BYTES / 3) return Buffer.allocUnsafeSlow(bytes);
  if (used + bytes > slab.length) {
    slab = Buffer.allocUnsafeSlow(SMALL_RESPONSE_BYTES);
    used = 0;
  }
  used += bytes;
  return slab.subarray(used - bytes, used);
}
