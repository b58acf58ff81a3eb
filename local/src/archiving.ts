/**
 * Turns continuous backups on and off. The choice is saved in `cluster.json`, so backups continue
 * when the cluster is later started without the ARCHIVE variable.
 */
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { basename, dirname } from "node:path";
import type { StoreName } from "@kvcluster/protocol";
import { runBackupTool } from "./backup-tool.ts";
import { LaunchError, messageOf } from "./launch-error.ts";
import { shellWord } from "./lost-data.ts";
import type { RecoveryParts } from "./recovery.ts";

/** Returns the URL of the archive that this run writes to, or null if backups are off. */
export function archiveUrlOf({ settings, directory }: RecoveryParts): string | null {
  return settings.archive === "off"
    ? null
    : (settings.archive ?? directory.record.archive?.url ?? null);
}

/** Returns the path of the recovery key's file, which may not exist. */
export function recoveryKeyOf({ settings, directory }: RecoveryParts): string {
  return (
    settings.recoveryKeyFile ?? directory.record.recoveryKeyFile ?? directory.secrets.recoveryKey
  );
}

/** Checks the backup settings. Contacts the archive only if its URL is new to this cluster. */
export async function checkArchive(parts: RecoveryParts): Promise<void> {
  const { recoveryKeyFile } = parts.settings;
  if (recoveryKeyFile !== null && !existsSync(recoveryKeyFile)) {
    throw new LaunchError(
      "RECOVERY_KEY must name an existing file. `kv backup keygen` creates one.",
    );
  }
  const url = archiveUrlOf(parts);
  if (url === null || url === parts.directory.record.archive?.url) return;
  await runBackupTool(parts, ["check", url, "--allow-full"]).catch((cause: unknown) => {
    throw new LaunchError(`ARCHIVE can't be used: ${messageOf(cause)}`, { cause });
  });
}

/** Saves the archive's URL and the public key for its backups, creating a key if needed. */
export async function recordArchive(parts: RecoveryParts): Promise<void> {
  const { settings, directory } = parts;
  const url = archiveUrlOf(parts);
  const known = settings.recoveryKeyFile === null ? directory.record.archive?.recipient : undefined;
  const archive = url === null ? null : { url, recipient: known ?? (await findRecipient(parts)) };
  const recoveryKeyFile = settings.recoveryKeyFile ?? directory.record.recoveryKeyFile;
  const source = settings.restoreUrl ?? settings.followUrl ?? settings.restoreFile;
  const isDecided = archive !== null || settings.archive === "off";
  const isNew = directory.record.clusterId === null;
  const unarchivedSource = isDecided
    ? null
    : isNew
      ? (source ?? directory.record.standby?.url ?? null)
      : directory.record.unarchivedSource;
  directory.update({ archive, recoveryKeyFile, unarchivedSource });
}

/** Rereads the backups' recovery key, which may have been replaced while a standby was running. */
export async function renewRecipient(parts: RecoveryParts): Promise<void> {
  const { archive } = parts.directory.record;
  if (archive === null || !existsSync(recoveryKeyOf(parts))) return;
  parts.directory.update({ archive: { ...archive, recipient: await findRecipient(parts) } });
}

async function findRecipient(parts: RecoveryParts): Promise<string> {
  const file = recoveryKeyOf(parts);
  const isNew = file === parts.directory.secrets.recoveryKey && !existsSync(file);
  const output = await runBackupTool(parts, [isNew ? "keygen" : "recipient", file]);
  if (isNew) {
    parts.print(`Created the recovery key ${file}`);
    parts.print("Keep a copy elsewhere: if this directory is lost, a restore needs that key.");
  }
  return JSON.parse(output).recipient;
}

/** Names the store in its archive: by default after its data directory and its host. */
export function storeNameOf({ env, directory }: RecoveryParts): StoreName {
  const clean = (text: string): string =>
    text
      .replaceAll(/[^\w.-]/g, "_")
      .slice(-63)
      .replace(/^[_.-]+/, "");
  const { path } = directory;
  // Name the backups after the data directory, or after its parent if it's hidden like .data.
  const name = basename(basename(path).startsWith(".") ? dirname(path) : path);
  return {
    name: env["KVCLUSTER_BACKUP_NAME"] ?? clean(name),
    namespace: env["KVCLUSTER_BACKUP_NAMESPACE"] ?? clean(hostname()),
  };
}

/** Adds the recorded archive to the nodes' environment. */
export function withArchive(parts: RecoveryParts): NodeJS.ProcessEnv {
  const { env, directory } = parts;
  const { KVCLUSTER_BACKUP_URL: _url, ...others } = env;
  const { archive } = directory.record;
  if (archive === null) return others;
  const recipients = [
    archive.recipient,
    ...JSON.parse(env["KVCLUSTER_BACKUP_RECOVERY_KEYS"] || "[]"),
  ];
  return {
    ...others,
    KVCLUSTER_BACKUP_NAME: storeNameOf(parts).name,
    KVCLUSTER_BACKUP_NAMESPACE: storeNameOf(parts).namespace,
    KVCLUSTER_BACKUP_URL: archive.url,
    KVCLUSTER_BACKUP_RECOVERY_KEYS: JSON.stringify(recipients),
  };
}

/** Warns at every start if a store that was restored from a backup has no backups itself. */
export function warnIfUnarchived({ directory, print }: RecoveryParts): void {
  const source = directory.record.unarchivedSource;
  if (source === null) return;
  const url = source.includes("://") ? shellWord(source) : "URL";
  print("Warning: this cluster runs without backups, because ARCHIVE isn't set.");
  print(`  Start it with ARCHIVE=${url} to archive its writes, or with ARCHIVE=off for a drill.`);
}
