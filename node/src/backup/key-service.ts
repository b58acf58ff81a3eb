/** Lets a tool wait for the key service. */
import { setTimeout as sleep } from "node:timers/promises";
import { CryptoError, type KeyRing } from "../crypto/index.ts";

export const KEY_SERVICE_WAIT_MS = 120_000;
const KEY_SERVICE_RETRY_MS = 1_000;

/** Waits for the key service, which in a pod starts at the same time as this tool. */
export async function awaitKeyService(
  open: () => Promise<KeyRing>,
  waitMs: number,
): Promise<KeyRing> {
  const deadlineMs = performance.now() + waitMs;
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await open();
    } catch (error) {
      const isUnavailable =
        error instanceof CryptoError && error.code === "KEY_SERVICE_UNAVAILABLE";
      if (!isUnavailable || performance.now() >= deadlineMs) throw error;
      if (attempt === 0) process.stderr.write(`waiting for the ${error.message}\n`);
      await sleep(KEY_SERVICE_RETRY_MS);
    }
  }
}
