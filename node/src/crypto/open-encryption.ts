/**
 * Opens the key ring of a starting node. While the key service doesn't respond, the node waits: it
 * must never end for that, or begin without its keys.
 */
import type { Runtime } from "../replica/index.ts";
import { CryptoError } from "./crypto-error.ts";
import { Encryption, type EncryptionOptions } from "./encryption.ts";

/** Between two attempts. */
const REST_MS = 1000;

export interface OpeningOptions extends EncryptionOptions {
  readonly runtime: Pick<Runtime, "every" | "after">;
  /** Called after each attempt that failed because of the key service. */
  readonly onWaiting: (reason: string) => Promise<void>;
}

/** @throws CryptoError as Encryption's constructor, except for what passes by itself */
export async function openEncryption(options: OpeningOptions): Promise<Encryption> {
  const { runtime, wrappedKeys, onWaiting } = options;
  for (;;) {
    try {
      return await wrappedKeys.whenOpened(() => new Encryption(options));
    } catch (error) {
      const isPassing = error instanceof CryptoError && error.code === "KEY_SERVICE_UNAVAILABLE";
      if (!isPassing) throw error;
      await onWaiting(error.message);
      await new Promise<void>((resolve) => {
        runtime.after(REST_MS, resolve);
      });
    }
  }
}
