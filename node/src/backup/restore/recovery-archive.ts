/** Opens the backup archive, so that a recovery can compare it with the surviving members' data. */
import { Timelines } from "../../archive/index.ts";
import { openStore } from "../stores/open-store.ts";
import { ArchiveKeys, type KeySources } from "./archive-keys.ts";
import { type RecoveryArchive, unreadable } from "./recovery.ts";
import { withRetries } from "./retrying-store.ts";

const OUTAGE_MS_MAX = 120_000;

/**
 * Opens the archive for a recovery.
 * @param url empty if none is configured
 * @param signal aborts downloads that are no longer needed
 * @throws ArchiveError ARCHIVE_REQUIRED
 */
export async function openRecoveryArchive(
  url: string,
  keys: KeySources,
  signal: AbortSignal,
): Promise<RecoveryArchive> {
  if (url === "") return "unknown";
  try {
    const policy = { outageMsMax: OUTAGE_MS_MAX, signal, onOutage: () => undefined };
    const store = withRetries(openStore(url), policy);
    const history = await new Timelines(store).readAll();
    return { store, cipher: new ArchiveKeys(store, keys), history };
  } catch (error) {
    throw unreadable(error);
  }
}
