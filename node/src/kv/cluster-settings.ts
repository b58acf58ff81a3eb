/**
 * The replicated cluster settings: the feature version (like etcd's cluster version) and the
 * encryption key in use. This file has the rule for changing them, and their binary format.
 *
 *   settings  version (1), feature version u32, sealing key
 *   key       0 for none; or 1, then id and fingerprint as text
 *
 * To add a command or a row format, raise FEATURE_VERSION by one, give the command that version in
 * codec/command.ts, and write the new rows only once the settings have it (docs/adr/0006).
 */
import {
  type ByteReader,
  type ByteWriter,
  DecodeError,
  NewerVersionError,
} from "../codec/index.ts";
import { nothingToReencrypt, type ReencryptionView, reencryptionAfter } from "./reencryption.ts";
import type { ClusterSettings, Command, SealingKey } from "./types.ts";

/** The highest feature version that this binary supports. Never decreases; at most 255. */
export const FEATURE_VERSION = 1;

/** The revision of a new store. */
const FIRST_REVISION = 1;

/** The settings of a new cluster. */
export const FIRST_SETTINGS: ClusterSettings = { featureVersion: 1, sealingKey: null };

const FORMAT_VERSION = 1;

/** @throws NewerVersionError when this binary doesn't support `needed` */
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
  // An empty store that gets its first key has no value to encrypt again.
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

export function writeSealingKey(writer: ByteWriter, key: SealingKey | null): void {
  writer.u8(key === null ? 0 : 1);
  if (key !== null) writer.text(key.id).text(key.fingerprint);
}

/** Decodes the ID and fingerprint of the cluster's encryption key. @throws DecodeError */
export function readSealingKey(reader: ByteReader): SealingKey | null {
  const flag = reader.u8();
  if (flag > 1) throw new DecodeError(`sealing key marked with ${flag}`);
  return flag === 0 ? null : { id: reader.text(), fingerprint: reader.text() };
}

export function writeClusterSettings(writer: ByteWriter, settings: ClusterSettings): void {
  writer.u8(FORMAT_VERSION).u32(settings.featureVersion);
  writeSealingKey(writer, settings.sealingKey);
}

/**
 * Decodes the settings. The feature version comes first, so that an older binary stops there.
 * @throws DecodeError, NewerVersionError
 */
export function readClusterSettings(reader: ByteReader): ClusterSettings {
  const format = reader.u8();
  const featureVersion = reader.u32();
  checkFeatureVersion(featureVersion);
  if (format !== FORMAT_VERSION || featureVersion === 0) {
    throw new DecodeError(`settings of format ${format} and feature version ${featureVersion}`);
  }
  return { featureVersion, sealingKey: readSealingKey(reader) };
}
