/** The volumes and mounts of a node: its data, its configuration and its Secrets. */

import type { KVCluster, NamedPiece } from "../../api/types.ts";
import {
  CLAIM_TEMPLATE,
  claimTemplateName,
  NAME_VARIABLE,
  paths,
  TLS_VOLUME,
} from "../../names.ts";
import { namesOf } from "../../store.ts";
import { locationMounts, locationVolumes } from "../archive/location.ts";
import { issuerFile } from "../config/node-config.ts";
import type { DesiredInputs } from "../inputs.ts";
import { isJsonObject, type JsonObject } from "../json.ts";
import { certificateSecretName, hasTls, memberNames } from "../tls.ts";

/** The kubelet adds the group's read bit for fsGroup; nobody else may read a secret. */
const SECRET_MODE = 0o400;
const PLAIN_MODE = 0o644;

function directoryOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}

function fileOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

function configMap(name: string, configMapName: string): JsonObject {
  return {
    name,
    configMap: { name: configMapName, defaultMode: PLAIN_MODE },
  };
}

/** Returns a Secret volume with only the keys that the node needs. */
function secret(name: string, secretName: string, ...files: readonly string[]): JsonObject {
  return {
    name,
    secret: {
      secretName,
      defaultMode: SECRET_MODE,
      items: files.map((file) => ({ key: fileOf(file), path: fileOf(file) })),
    },
  };
}

const PEER_TLS_NAME = "peer-tls";
const PEER_KEYS_NAME = "peer-keys";

/** Returns separate volumes for peer certificates and keys, so that a pod sees only its own key. */
function peerTlsVolumes(cluster: KVCluster): readonly JsonObject[] {
  const { peerCertificatesSecret } = namesOf(cluster);
  const filesOf = (end: string): readonly string[] => memberNames(cluster).map((n) => n + end);
  return [
    secret(PEER_TLS_NAME, peerCertificatesSecret, "ca.crt", ...filesOf(".crt")),
    secret(PEER_KEYS_NAME, peerCertificatesSecret, ...filesOf(".key")),
  ];
}

const tlsFiles = ["tls.crt", "tls.key", "ca.crt"] as const;

function issuerVolumes({ spec }: KVCluster): readonly JsonObject[] {
  const sources = spec.auth.issuers.flatMap((issuer) => {
    const reference = (issuer.publicKey ?? issuer.jwks)?.configMapKeyRef;
    if (reference === undefined) return [];
    const { name, key } = reference;
    // The ConfigMap is optional, so that pods start even if it or its key doesn't exist yet.
    return [{ configMap: { name, items: [{ key, path: issuerFile(issuer) }], optional: true } }];
  });
  if (sources.length === 0) return [];
  return [{ name: "issuers", projected: { defaultMode: PLAIN_MODE, sources } }];
}

/** Name of the Secret with the key ring: the user's own, or the generated one. */
export function keyRingSecretName(cluster: KVCluster): string {
  return cluster.spec.encryption.secretName ?? namesOf(cluster).keyRingSecret;
}

export function volumes({ cluster }: DesiredInputs): readonly JsonObject[] {
  const names = namesOf(cluster);
  return [
    configMap("config", names.configMap),
    configMap("access", names.accessConfigMap),
    secret("auth", names.authSecret, paths.authSecret),
    secret("keyring", keyRingSecretName(cluster), paths.keyRing),
    secret("peer", names.peerSecret, paths.peerSecret),
    ...(hasTls(cluster) ? [secret(TLS_VOLUME, certificateSecretName(cluster), ...tlsFiles)] : []),
    ...peerTlsVolumes(cluster),
    ...issuerVolumes(cluster),
    ...locationVolumes(cluster.spec.backup),
    ...(cluster.spec.podTemplate.volumes ?? []),
  ];
}

/**
 * Mounts only the pod's own private key. A running container keeps the file that it started with,
 * so the operator renews certificates without changing their keys.
 */
const peerKeyMount: JsonObject = {
  name: PEER_KEYS_NAME,
  mountPath: paths.peerKey,
  subPathExpr: `$(${NAME_VARIABLE}).key`,
  readOnly: true,
};

/** Name of the volume with a node's data, which changes with each recovery. */
export function dataVolumeName({ status }: KVCluster): string {
  return claimTemplateName(status?.volumeGeneration);
}

/** Points a user's mount of `data` at the current data volume, which a recovery renames. */
function toCurrentVolume(cluster: KVCluster, mount: JsonObject): JsonObject {
  return mount["name"] === CLAIM_TEMPLATE ? { ...mount, name: dataVolumeName(cluster) } : mount;
}

/** A container of the spec, with its mounts of `data` pointed at the current volume. */
export function withCurrentVolume(cluster: KVCluster, container: JsonObject): JsonObject {
  const mounts = container["volumeMounts"];
  if (!Array.isArray(mounts)) return container;
  const volumeMounts = mounts.map((mount: unknown) =>
    isJsonObject(mount) ? toCurrentVolume(cluster, mount) : mount,
  );
  return { ...container, volumeMounts };
}

/** Returns a node's mounts. Only the peer key uses `subPath`, which doesn't receive updates. */
export function volumeMounts({ cluster }: DesiredInputs): readonly JsonObject[] {
  const readOnly = (name: string, mountPath: string): JsonObject => ({
    name,
    mountPath,
    readOnly: true,
  });
  return [
    { name: dataVolumeName(cluster), mountPath: paths.volume },
    readOnly("config", directoryOf(paths.config)),
    readOnly("access", directoryOf(paths.policies)),
    readOnly("auth", directoryOf(paths.authSecret)),
    readOnly("keyring", directoryOf(paths.keyRing)),
    readOnly("peer", directoryOf(paths.peerSecret)),
    ...(hasTls(cluster) ? [readOnly(TLS_VOLUME, paths.tls)] : []),
    readOnly(PEER_TLS_NAME, paths.peerTls),
    peerKeyMount,
    ...(issuerVolumes(cluster).length > 0 ? [readOnly("issuers", paths.issuers)] : []),
    ...locationMounts(cluster.spec.backup),
    ...(cluster.spec.podTemplate.volumeMounts ?? [])
      .filter((mount) => !hidesOwn(mount))
      .map((mount) => toCurrentVolume(cluster, mount)),
  ];
}

const ownDirectories: readonly string[] = [paths.volume, "/etc/kvcluster"];

/** Normalizes an absolute path by resolving empty segments, `.` and `..`. */
function normalize(path: string): string {
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}

/**
 * Whether a mount of the user's would hide one of the operator's. It is then omitted and reported:
 * with another volume over its data directory, one node after the other would be replaced as lost.
 */
function hidesOwn({ mountPath }: NamedPiece): boolean {
  const path = normalize(String(mountPath));
  return ownDirectories.some((directory) => path === directory || path.startsWith(`${directory}/`));
}

/** Returns an error with a fix for each user mount that was omitted. */
export function mountErrors({ spec }: KVCluster): readonly string[] {
  return (spec.podTemplate.volumeMounts ?? [])
    .filter(hidesOwn)
    .map(
      ({ name, mountPath }) =>
        `spec.podTemplate.volumeMounts: ${name} at ${mountPath} would hide files of the node and ` +
        `is ignored: mount it outside of ${ownDirectories.join(" and ")}`,
    );
}
