/**
 * What all members of a cluster use together, as part of the replicated state. Owns the feature
 * version of this program, the rule for a change, and the format of the row in the state. It must
 * never take a default for bytes that it can't read.
 *
 *   settings  version (1), feature version u32, sealing key
 *   key       0 for none; or 1, then id and fingerprint as text
 *
 * How to add a command or a row format: raise FEATURE_VERSION by one, give the command that number
 * in command-numbers.ts, and write the new rows only while the settings have at least that number.
 */
import {
  type ByteReader,
  type ByteWriter,
  DecodeError,
  NewerVersionError,
} from "../codec/index.ts";
import { nothingToReencrypt, type ReencryptionView, reencryptionAfter } from "./reencryption.ts";
import type { ClusterSettings, Command, SealingKey } from "./types.ts";

/** Highest feature version that this program supports. Never falls, never above 255. */
export const FEATURE_VERSION = 1;

/** Of a store that nobody has written to. */
const FIRST_REVISION = 1;

/** A cluster before its first change of the settings. */
export const FIRST_SETTINGS: ClusterSettings = { featureVersion: 1, sealingKey: null };

const FORMAT_VERSION = 1;

/** @throws NewerVersionError when this program doesn't support `needed` */
export function checkFeatureVersion(needed: number): void {
  if (needed > FEATURE_VERSION) {
    throw new NewerVersionError("feature version", needed, FEATURE_VERSION);
  }
}

/**
 * The settings after a command, or null when it changes nothing.
 * @param view the state before it
 * @param configurationIndex of the configuration in force
 */
export function settingsAfter(
  view: Omit<ReencryptionView, "get">,
  command: Command,
  configurationIndex: number,
): ClusterSettings | null {
  const { settings } = view;
  switch (command.type) {
    case "changeSettings":
      return changedSettings(view, command, configurationIndex);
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
 * The leader asked the members of one configuration. If that isn't in force any more, a member that
 * was never asked may lack what the settings require.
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
  // With another sealing key, all values have to be encrypted again.
  return settings;
}

export function isSameKey(one: SealingKey | null, other: SealingKey | null): boolean {
  return one?.id === other?.id && one?.fingerprint === other?.fingerprint;
}

export function writeSealingKey(writer: ByteWriter, key: SealingKey | null): void {
  writer.u8(key === null ? 0 : 1);
  if (key !== null) writer.text(key.id).text(key.fingerprint);
}

/** @throws DecodeError */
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
 * The feature version comes first: a program that doesn't support it reads nothing behind it.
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
