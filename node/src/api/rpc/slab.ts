/**
 * A slab allocator for short messages. A separate buffer costs more than encoding the message, and
 * one from Node's pool keeps 64 KiB alive. A slab is at most the size of a small response.
 */
import { SMALL_RESPONSE_BYTES } from "./method.ts";

let slab = Buffer.alloc(0);
let used = 0;

/** Returns uninitialized memory for a message. The same memory is never returned twice. */
export function allocateMessage(bytes: number): Buffer {
  if (bytes > SMALL_RESPONSE_BYTES / 3) return Buffer.allocUnsafeSlow(bytes);
  if (used + bytes > slab.length) {
    slab = Buffer.allocUnsafeSlow(SMALL_RESPONSE_BYTES);
    used = 0;
  }
  used += bytes;
  return slab.subarray(used - bytes, used);
}
