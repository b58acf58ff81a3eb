/**
 * Reuses the large buffers of lists. A new one costs a page fault for every 4 KiB, and brings the
 * next full garbage collection closer. The pool's references are weak, so an idle node frees it.
 */

/** Only buffers above the first size, and up to the second, are reused. */
const BYTES = { min: 32 * 1024, max: 2 * 1024 * 1024 } as const;
const FREE_MAX = 8;

const free: WeakRef<ArrayBufferLike>[] = [];
const lent = new WeakSet<ArrayBufferLike>();

/** The size of all large buffers that were ever borrowed. */
export let borrowedBytes = 0;

function takeBuffer(bytes: number): ArrayBufferLike {
  borrowedBytes += bytes;
  for (const [at, reference] of free.entries()) {
    const buffer = reference.deref();
    if (!buffer || buffer.byteLength < bytes || buffer.byteLength > bytes + bytes / 8) continue;
    free.splice(at, 1);
    return buffer;
  }
  // The next page of a list may be a little longer.
  return Buffer.allocUnsafeSlow(bytes + (bytes >> 5)).buffer;
}

/** Returns uninitialized memory, at the start of a buffer that is at most an eighth longer. */
export function borrowBuffer(bytes: number): Uint8Array {
  const isReused = bytes > BYTES.min && bytes <= BYTES.max;
  const buffer = isReused ? takeBuffer(bytes) : Buffer.allocUnsafeSlow(bytes).buffer;
  if (isReused) lent.add(buffer);
  return new Uint8Array(buffer, 0, bytes);
}

/**
 * Offers a view's buffer for reuse, if it's borrowed. No view of it may be used afterwards. A buffer
 * that is never returned is garbage collected as usual.
 */
export function returnBuffer({ buffer }: Uint8Array): void {
  if (lent.delete(buffer) && free.unshift(new WeakRef(buffer)) > FREE_MAX) free.pop();
}

/** Lends any number of buffers to a task, and returns them once it has succeeded. */
export async function withBuffers<T>(
  task: (borrow: typeof borrowBuffer) => Promise<T>,
): Promise<T> {
  const buffers: Uint8Array[] = [];
  const result = await task((bytes) => {
    const buffer = borrowBuffer(bytes);
    buffers.push(buffer);
    return buffer;
  });
  buffers.forEach(returnBuffer);
  return result;
}
