/**
 * The user's ConfigMaps with the keys of token issuers. Pods start without them, so only these
 * errors show why an issuer's tokens are rejected.
 */
import type { KVCluster } from "../../api/types.ts";
import type { Observed } from "../../observed.ts";

export interface NamedConfigMap {
  readonly name: string;
  readonly key: string;
  /** Name of the entry of `spec.auth.issuers`. */
  readonly issuer: string;
}

/** The ConfigMap keys that `spec.auth.issuers` refers to. */
export function namedConfigMaps({ spec }: KVCluster): readonly NamedConfigMap[] {
  return spec.auth.issuers.flatMap((issuer) => {
    const reference = (issuer.publicKey ?? issuer.jwks)?.configMapKeyRef;
    return reference === undefined ? [] : [{ ...reference, issuer: issuer.name }];
  });
}

/** Returns an error with a fix for each missing ConfigMap or key. */
export function configMapErrors({ cluster, configMaps }: Observed): readonly string[] {
  return namedConfigMaps(cluster).flatMap(({ name, key, issuer }) => {
    const keys = configMaps.get(name);
    const what = `ConfigMap ${name} of issuer ${issuer} in spec.auth.issuers`;
    if (keys === undefined) return [`${what} is missing: create it with key ${key}`];
    return keys.includes(key) ? [] : [`${what} has no key ${key}: add it`];
  });
}
