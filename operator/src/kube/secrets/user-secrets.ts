/** Reads and writes the Secrets of users. Passwords never appear in an error or a log. */
import { generatePassword, passwordId } from "@kvcluster/client/password";
import { PASSWORD_HASH_PATTERN } from "@kvcluster/protocol";
import {
  type AcceptedIds,
  CLUSTER_LABEL,
  type ConnectionData,
  type KubeObject,
  type KVCluster,
  type Observed,
  type ObservedPassword,
  type ObservedUserSecret,
  type PasswordSpec,
  passwordChange,
  retainedMetadata,
  userSecretName,
} from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { at, isOwnedBy, type LiveObject, labelOf, textOf } from "../client/decode-json.ts";
import { createObject, patchObject, readObject } from "../client/objects.ts";
import { resources } from "../client/resources.ts";
import { observeOwnership } from "../observe/ownership.ts";
import { secretBytes } from "./generated-secrets.ts";

/** Identifies the Secret of a user of `spec.auth.users`, or of a KVUser. */
export interface UserSecret {
  readonly username: string;
  /** The metadata that it's created with. */
  readonly metadata: KubeObject["metadata"];
  readonly isOurs: (secret: LiveObject) => boolean;
}

interface Wanted {
  /** Undefined if the user was removed. */
  readonly user: PasswordSpec | undefined;
  readonly accepted: AcceptedIds;
  readonly entries?: ConnectionData;
}

/** The data keys of a password. `hashes` has one hash per line, the newer one first. */
type Key = "password" | "staged" | "generation" | "hashes";

const CONNECTION_KEYS = ["username", "endpoint", "etcd-endpoint", "ca.crt"];
const CONCEALED = { isConcealed: true };
const resource = resources.secret;

function read(connection: KubeConnection, { metadata }: UserSecret): Promise<LiveObject | null> {
  return readObject(connection, { resource, key: metadata }, CONCEALED);
}

function textIn(secret: LiveObject | null, key: Key): string {
  return Buffer.from((secret && secretBytes(secret, key)) ?? []).toString();
}

function observePassword(secret: LiveObject): ObservedPassword {
  const hashes = [...new Set(textIn(secret, "hashes").split("\n", 2))];
  // The store would reject a malformed hash.
  const isUsable =
    textIn(secret, "password") !== "" &&
    /^[1-9]\d*$/.test(textIn(secret, "generation")) &&
    hashes.every((hash) => PASSWORD_HASH_PATTERN.test(hash));
  return {
    generation: isUsable ? Number(textIn(secret, "generation")) : 0,
    hashes: isUsable ? hashes.map((hash) => ({ hash, id: passwordId(hash) })) : [],
    isStaged: textIn(secret, "staged") !== "",
  };
}

/** @throws KubeError */
export async function readUserSecret(
  connection: KubeConnection,
  own: UserSecret,
): Promise<ObservedUserSecret> {
  const secret = await read(connection, own);
  if (secret === null) return undefined;
  if (!own.isOurs(secret)) return "unmanaged";
  const entries = CONNECTION_KEYS.map((key) => {
    const encoded = textOf(at(secret, "data", key));
    return [key, encoded && Buffer.from(encoded, "base64").toString()];
  });
  return { ...observePassword(secret), connection: Object.fromEntries(entries) };
}

/**
 * Takes a user's Secret one step toward the spec, in one write. It never changes someone else's.
 * @throws KubeError conflict or alreadyExists if the Secret was written meanwhile
 */
export async function updateUserSecret(
  connection: KubeConnection,
  own: UserSecret,
  wanted: Wanted,
): Promise<void> {
  const { metadata, username } = own;
  const secret = await read(connection, own);
  if (secret !== null && !own.isOurs(secret)) return;
  const changed = Object.entries({ ...(await passwordEntries(secret, wanted)), ...wanted.entries });
  if (changed.length === 0) return;
  const encoded = [...changed, ["username", wanted.user ? username : null] as const]
    .filter(([, text]) => text !== null || secret !== null)
    .map(([key, text]) => [key, text && Buffer.from(text).toString("base64")]);
  const data = Object.fromEntries(encoded);
  if (secret === null) {
    const { apiVersion, kind } = resource;
    await createObject(connection, { apiVersion, kind, metadata, data }, CONCEALED);
  } else {
    const patch = { metadata: { resourceVersion: secret.metadata.resourceVersion }, data };
    await patchObject(connection, { resource, key: metadata }, patch);
  }
}

/** Returns the entries that change. Null removes one. */
async function passwordEntries(
  secret: LiveObject | null,
  { user, accepted }: Wanted,
): Promise<Partial<Record<Key, string | null>>> {
  const live = secret === null ? undefined : observePassword(secret);
  const change = passwordChange(user, live, accepted);
  if (change === null) return {};
  if (user === undefined) return { password: null, staged: null, generation: null, hashes: null };
  if (change === "publish") return { password: textIn(secret, "staged"), staged: null };
  const published = live?.hashes.at(live.isStaged ? -1 : 0)?.hash ?? "";
  if (change === "dropPrevious") return { hashes: published };
  const { password, hash } = await generatePassword();
  const generation = String(user.passwordGeneration);
  return change === "stage"
    ? { staged: password, generation, hashes: `${hash}\n${published}` }
    : { password, staged: null, generation, hashes: hash };
}

function secretOf(cluster: KVCluster, username: string): UserSecret {
  const { name, uid } = cluster.metadata;
  return {
    username,
    metadata: retainedMetadata(cluster, userSecretName(name, username)),
    isOurs: (secret) => labelOf(secret, CLUSTER_LABEL) === name || isOwnedBy(secret.metadata, uid),
  };
}

/**
 * Returns the Secrets of `spec.auth.users` that exist, by user.
 * @throws KubeError
 */
export async function readPasswords(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<NonNullable<Observed["passwords"]>> {
  const reads = cluster.spec.auth.users.map(async ({ name }) => {
    const own = secretOf(cluster, name);
    const secret = await read(connection, own);
    if (secret === null) return [];
    const live = { ...observeOwnership(secret, cluster), ...observePassword(secret) };
    return [[name, own.isOurs(secret) ? live : "unmanaged"] as const];
  });
  return new Map((await Promise.all(reads)).flat());
}

/**
 * Updates the Secret of a user of `spec.auth.users`.
 * @param cluster freshly read: a stale spec could clear a password that is in use
 */
export async function updatePassword(
  connection: KubeConnection,
  cluster: KVCluster,
  { user: name, accepted }: { readonly user: string; readonly accepted: AcceptedIds },
): Promise<void> {
  const user = cluster.spec.auth.users.find((one) => one.name === name);
  await updateUserSecret(connection, secretOf(cluster, name), { user, accepted });
}
