/** Loads encryption keys for the backup tool, optionally waiting until the KMS is reachable. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  CryptoError,
  type KeyRing,
  KmsPlugin,
  loadSavedKeyRing,
  parseKeyRing,
  WrappedKeys,
} from "../crypto/index.ts";

const KEY_SERVICE_WAIT_MS = 120_000;
const KEY_SERVICE_RETRY_MS = 1_000;

interface KeyAccess {
  open(read: (keys: WrappedKeys) => KeyRing): Promise<KeyRing>;
  load(path: string): Promise<KeyRing>;
  readonly unwrapRing: ((ring: string, path: string) => Promise<KeyRing>) | null;
}

/**
 * Returns functions that open key rings.
 * @param socket the key service's, or "" if there's none
 */
export function keyAccess(
  flags: { readonly "wait-for-key-service"?: boolean },
  socket: string,
): KeyAccess {
  const wrapped = new WrappedKeys(socket === "" ? null : new KmsPlugin(socket));
  // All keys share one deadline for waiting on the key service.
  const endsAtMs = performance.now() + (flags["wait-for-key-service"] ? KEY_SERVICE_WAIT_MS : 0);
  const open = (read: (keys: WrappedKeys) => KeyRing): Promise<KeyRing> =>
    awaitKeyService(() => wrapped.whenOpened(() => read(wrapped)), endsAtMs - performance.now());
  const unwrap = (ring: string, path: string) => open(() => parseKeyRing(ring, path, wrapped));
  return {
    open,
    load: (path: string) => open(() => loadSavedKeyRing(path, wrapped)),
    unwrapRing: socket === "" ? null : unwrap,
  };
}

/** Waits for the key service, which in a pod starts at the same time as this tool. */
async function awaitKeyService(open: () => Promise<KeyRing>, waitMs: number): Promise<KeyRing> {
  const endsAtMs = performance.now() + waitMs;
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await open();
    } catch (error) {
      const isUnavailable =
        error instanceof CryptoError && error.code === "KEY_SERVICE_UNAVAILABLE";
      if (!isUnavailable || performance.now() >= endsAtMs) throw error;
      if (attempt === 0) process.stderr.write(`waiting for the ${error.message}\n`);
      await sleep(KEY_SERVICE_RETRY_MS);
    }
  }
}
