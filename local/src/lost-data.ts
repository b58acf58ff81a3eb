/** Advice for a user whose local cluster can't start from its data directory. */
import { existsSync } from "node:fs";
import { sep } from "node:path";
import { type LaunchSettings, NODES_DEFAULT, readLaunchSettings } from "./launch-settings.ts";

/** The part of `cluster.json` that a restore needs. */
export interface ArchiveRecord {
  readonly archive: { readonly url: string } | null;
  readonly timeline: string | null;
  readonly recoveryKeyFile: string | null;
  readonly nodes: number;
}

export interface LostCluster {
  readonly settings: LaunchSettings;
  /** What the local cluster's `cluster.json` records about its archive, or null if unreadable. */
  readonly record: ArchiveRecord | null;
  readonly secrets: { readonly recoveryKey: string; readonly keyRing: string };
}

/** Quotes a text for a POSIX shell if it has to. */
export function shellWord(text: string): string {
  return /^[\w./:@%+,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Returns the variables that give a new cluster the same addresses and size as the old one. */
function variablesOf(settings: LaunchSettings, nodes: number): Readonly<Record<string, string>> {
  const valuesOf = (one: LaunchSettings, count: number) => ({
    NODES: count,
    HTTP_PORT_BASE: one.httpPortBase,
    PEER_PORT_BASE: one.peerPortBase,
    METRICS_PORT_BASE: one.metricsPortBase,
    ETCD_PORT_BASE: one.etcdPortBase,
    BALANCER_PORT: one.balancerPort,
    TLS: Number(one.isSecure),
  });
  const defaults = new Map(Object.entries(valuesOf(readLaunchSettings({}, sep), NODES_DEFAULT)));
  return Object.fromEntries(
    Object.entries(valuesOf(settings, settings.nodes ?? nodes))
      .filter(([name, value]) => value !== defaults.get(name))
      .map(([name, value]) => [name, String(value)]),
  );
}

function unusedPath(path: string): string {
  let number = 1;
  const candidate = (): string => `${path}-restored${number === 1 ? "" : `-${number}`}`;
  while (existsSync(candidate())) number += 1;
  return candidate();
}

/** Returns advice on restoring a cluster that lost its data, without losing its recovery key. */
export function adviseWithoutData({ settings, record, secrets }: LostCluster): string {
  const path = settings.dataDir;
  const key = settings.recoveryKeyFile ?? record?.recoveryKeyFile ?? secrets.recoveryKey;
  const hasKey = existsSync(key);
  const keyAdvice = !hasKey
    ? `The recovery key ${key} is missing: put your copy there first. Keep ${path}.`
    : key.startsWith(path + sep)
      ? `Don't delete or move ${path}: the recovery key is inside it, and the archive is ` +
        `unreadable without that key. Copy ${key} to another machine.`
      : `Keep ${path}: the archive doesn't have its policies.`;
  const named = settings.archive === "off" ? null : settings.archive;
  const url = record?.archive?.url ?? named;
  if (url === null && !hasKey) {
    const ring = existsSync(secrets.keyRing)
      ? ` A backup file needs ${secrets.keyRing}, so keep it.`
      : "";
    const blank = "For an empty store, set KV_DATA to a new directory.";
    return `To restore a backup, see docs/operations/backup.md.${ring}\n${blank}`;
  }
  const variables = {
    ...variablesOf(settings, record?.nodes ?? NODES_DEFAULT),
    KV_DATA: unusedPath(path),
    ARCHIVE: url ?? "URL",
    ...(record?.archive && record.timeline ? { RESTORE_TIMELINE: record.timeline } : {}),
    RECOVERY_KEY: key,
  };
  const words = Object.entries(variables).map(([name, value]) => `${name}=${shellWord(value)}`);
  const source =
    url === null
      ? "If this cluster had an archive, this command restores it from URL"
      : `This command restores what the archive ${url} has`;
  return `${source}, into a new directory:\n\n  ${words.join(" ")} make run\n\n${keyAdvice}`;
}
