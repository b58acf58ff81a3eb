/** The binary formats of the cluster settings. Their feature version serves as format version. */
import {
  bytes,
  type Format,
  list,
  or,
  refined,
  struct,
  text,
  u8,
  u32,
  u64,
} from "../../codec/index.ts";
import { archiveStateFormat } from "../archive.ts";
import { checkFeatureVersion } from "../cluster-settings.ts";
import type { Absence, ClusterSettings, Reencryption, SealingKey } from "../types.ts";
import { revision } from "./fields.ts";
import { importStateFormat } from "./import.ts";
import { ledgerFormat } from "./ledger.ts";
import { shardStateFormat } from "./shard.ts";

/** Encodes a feature version. Decoding one that's too new throws NewerVersionError. */
export const featureVersionFormat: Format<number> = refined(u32, (version) => {
  if (version === 0) throw new RangeError("there is no feature version 0");
  checkFeatureVersion(version);
  return version;
});

export const sealingKeyFormat: Format<SealingKey | null> = or(
  struct<SealingKey>({ id: text, fingerprint: text }),
  null,
);

/** Decodes to a copy, because a view would keep the whole input in memory. */
const copiedBytes = refined(bytes, (view): Uint8Array => new Uint8Array(view));
const reencryption = struct<Reencryption>({
  startedAt: u64,
  keysDone: u64,
  revision,
  endedAtMs: u64,
  next: or(copiedBytes, null),
});
const changeable = { featureVersion: featureVersionFormat, sealingKey: sealingKeyFormat };

/** The binary format of the cluster settings that a `changeSettings` command may change. */
export const settingsChangeFormat: Format<ClusterSettings> =
  struct<Pick<ClusterSettings, keyof typeof changeable>>(changeable);

type AddedInVersion2 = "absences";

const version1 = struct<Omit<ClusterSettings, AddedInVersion2>>({
  ...changeable,
  reencryption: or(reencryption, undefined),
  import: or(importStateFormat, undefined),
  sharding: or(shardStateFormat, undefined),
  ledger: or(ledgerFormat, undefined),
  archive: or(archiveStateFormat, undefined),
  demotedAt: or(u64, undefined),
  usersVersion: or(u64, undefined),
});
const version2 = struct<Pick<ClusterSettings, AddedInVersion2>>({
  absences: or(list(struct<Absence>({ shard: u8, clusterId: text, revision: u64 })), undefined),
});

export const settingsFormat: Format<ClusterSettings> = {
  write: (to, settings) => {
    version1.write(to, settings);
    if (settings.featureVersion >= 2) version2.write(to, settings);
  },
  read: (from) => {
    const settings = version1.read(from);
    return settings.featureVersion >= 2 ? { ...settings, ...version2.read(from) } : settings;
  },
};
