/** Reads and writes the Secrets of users. Passwords never appear in an error or a log. */
import { generatePassword, passwordId } from "@kvcluster/client/password";
import { PASSWORD_HASH_PATTERN } from "@kvcluster/protocol";
import {
  CLUSTER_LABEL,
  type KVCluster,
  type ObservedPassword,
  passwordChange,
  retainedMetadata,
  userSecretName,
} from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { isOwnedBy, type LiveObject, labelOf } from "../client/decode-json.ts";
import { createObject, patchObject, readObject, type Target } from "../client/objects.ts";
import { resources } from "../client/resources.ts";
import { observeOwnership } from "../observe/ownership.ts";
import { secretBytes } from "./generated-secrets.ts";

/** The data keys of a user's Secret. `hashes` has one hash per line, the current one first. */
type Key = "username" | "password" | "generation" | "hashes";

const CONCEALED = { isConcealed: true };

function targetOf({ metadata: { namespace, name } }: KVCluster, user: string): Target {
  return { resource: resources.secret, key: { namespace, name: userSecretName(name, user) } };
}

function observePassword(secret: LiveObject, cluster: KVCluster): ObservedPassword | "unmanaged" {
  const { name, uid } = cluster.metadata;
  if (labelOf(secret, CLUSTER_LABEL) !== name && !isOwnedBy(secret.metadata, uid))
    return "unmanaged";
  const text = (key: Key): string => Buffer.from(secretBytes(secret, key) ?? []).toString();
  const hashes = text("hashes").split("\n", 2);
  // The store would reject a malformed hash.
  const isUsable =
    text("password") !== "" &&
    /^[1-9]\d*$/.test(text("generation")) &&
    hashes.every((hash) => PASSWORD_HASH_PATTERN.test(hash));
  return {
    ...observeOwnership(secret, cluster),
    generation: isUsable ? Number(text("generation")) : 0,
    hashes: isUsable ? hashes.map((hash) => ({ hash, id: passwordId(hash) })) : [],
  };
}

/**
 * Returns the Secrets that exist, by user.
 * @throws KubeError
 */
export async function readPasswords(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<ReadonlyMap<string, ObservedPassword | "unmanaged">> {
  const reads = cluster.spec.auth.users.map(async ({ name }) => {
    const secret = await readObject(connection, targetOf(cluster, name), CONCEALED);
    return secret === null ? [] : [[name, observePassword(secret, cluster)] as const];
  });
  return new Map((await Promise.all(reads)).flat());
}

/**
 * Brings a user's Secret in line with the spec, in one write. Repeating it changes nothing.
 * @param cluster freshly read: a stale spec could clear a password that is in use
 * @throws KubeError conflict or alreadyExists if the Secret was written meanwhile
 */
export async function updatePassword(
  connection: KubeConnection,
  cluster: KVCluster,
  name: string,
): Promise<void> {
  const user = cluster.spec.auth.users.find((one) => one.name === name);
  const target = targetOf(cluster, name);
  const secret = await readObject(connection, target, CONCEALED);
  const live = secret === null ? undefined : observePassword(secret, cluster);
  const change = passwordChange(user, live);
  if (change === null || live === "unmanaged") return;
  const write = async (data: object | null): Promise<unknown> => {
    if (secret !== null) {
      const { resourceVersion } = secret.metadata;
      return await patchObject(connection, target, { metadata: { resourceVersion }, data });
    }
    const { apiVersion, kind } = resources.secret;
    const metadata = retainedMetadata(cluster, target.key.name);
    return await createObject(connection, { apiVersion, kind, metadata, data }, CONCEALED);
  };
  const current = live?.hashes.slice(0, 1).map(({ hash }) => hash) ?? [];
  if (user === undefined) {
    await write(null);
  } else if (change === "dropPrevious") {
    await write(encode({ hashes: current.join("\n") }));
  } else {
    const { password, hash } = await generatePassword();
    const hashes = [hash, ...(user.keepPreviousPassword ? current : [])].join("\n");
    const generation = String(user.passwordGeneration);
    await write(encode({ username: name, password, generation, hashes }));
  }
}

function encode(texts: Partial<Record<Key, string>>): object {
  return Object.fromEntries(
    Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
  );
}
