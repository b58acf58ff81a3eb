/**
 * The replicated cluster settings: the feature version (like etcd's cluster version) and the
 * encryption key in use. This file has the rule for changing them.
 *
 * To add a command or a row format, raise FEATURE_VERSION by one, give the command that version in
 * codec/command.ts, and write the new rows only once the settings have it (docs/adr/0006).
 */
import { NewerVersionError } from "../codec/index.ts";
import { nothingToReencrypt, type ReencryptionView, reencryptionAfter } from "./reencryption.ts";
import type { ClusterSettings, Command, SealingKey } from "./types.ts";

/** The highest feature version that this binary supports. Never decreases; at most 255. */
export const FEATURE_VERSION = 2;

/** The revision of a new store. */
const FIRST_REVISION = 1;

/** The settings of a new cluster. */
export const FIRST_SETTINGS: ClusterSettings = { featureVersion: 1, sealingKey: null };

/** Throws NewerVersionError if this binary doesn't support the feature version `needed`. */
export function checkFeatureVersion(needed: number): void {
  if (needed > FEATURE_VERSION) {
    throw new NewerVersionError("feature version", needed, FEATURE_VERSION);
  }
}

/**
 * Returns the settings after a command, or null if it changes nothing.
 * @param view the state before the command
 * @param configurationIndex the log index of the current Raft configuration
 */
export function settingsAfter(
  view: Omit<ReencryptionView, "get">,
  command: Command,
  configurationIndex: number,
): ClusterSettings | null {
  const { settings } = view;
  switch (command.type) {
    case "changeSettings": {
      const changed = changedSettings(view, command, configurationIndex);
      const { reencryption: _, ...kept } = settings;
      return changed && { ...kept, ...changed };
    }
    case "beginReencryption":
    case "reencrypt": {
      const reencryption = reencryptionAfter(view, command);
      return reencryption === undefined ? null : { ...settings, reencryption };
    }
    default:
      return null;
  }
}

/**
 * Applies a settings change, unless the membership has changed since the leader checked that all
 * members support it. A new member might not support the settings.
 */
function changedSettings(
  view: Omit<ReencryptionView, "get">,
  { settings, configurationIndex }: Extract<Command, { readonly type: "changeSettings" }>,
  configurationIndexNow: number,
): ClusterSettings | null {
  const isStale = configurationIndex !== configurationIndexNow;
  if (isStale || settings.featureVersion < view.settings.featureVersion) return null;
  const { reencryption, sealingKey } = view.settings;
  const isSame = isSameKey(sealingKey, settings.sealingKey);
  if (isSame && reencryption !== undefined) return { ...settings, reencryption };
  // If an empty store gets its first encryption key, skip re-encryption: there are no values.
  const isFirstKey = sealingKey === null && settings.sealingKey !== null;
  if (isFirstKey && view.revision <= FIRST_REVISION) {
    return { ...settings, reencryption: nothingToReencrypt(view) };
  }
  // The encryption key has changed, so all values have to be re-encrypted.
  return settings;
}

export function isSameKey(one: SealingKey | null, other: SealingKey | null): boolean {
  return one?.id === other?.id && one?.fingerprint === other?.fingerprint;
}
