/** Issues a cluster's CA and certificates into Secrets. Keys appear in no error or log. */

import { X509Certificate } from "node:crypto";
import {
  type CertificatePair,
  createCa,
  issueCertificate,
  type Validity,
} from "@kvcluster/certificates";
import {
  CLIENTS_CERTIFICATE,
  certificateHosts,
  type KVCluster,
  type Lifetime,
  memberHosts,
  namesOf,
  needsClientsCertificate,
  planRenewal,
  type Renewal,
  renewalWants,
  retainedMetadata,
} from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import type { LiveObject } from "../client/decode-json.ts";
import { KubeError } from "../client/kube-error.ts";
import { createObject, patchObject } from "../client/objects.ts";
import { resources } from "../client/resources.ts";
import {
  caCertsIn,
  factsOf,
  memberKey,
  type OwnSecrets,
  readOwnSecrets,
  unmanagedAmong,
} from "./certificate-secrets.ts";

interface Signer extends CertificatePair {
  /** The fingerprint of the signing CA. */
  readonly id: string;
}

/**
 * Issues the CA and the certificates that are due. If interrupted, the next reconcile continues.
 * @throws KubeError invalid: an unrelated Secret has the same name
 */
export async function renewCertificates(
  connection: KubeConnection,
  cluster: KVCluster,
  now: number,
): Promise<void> {
  const secrets = await readOwnSecrets(connection, cluster);
  const [unmanagedObject] = unmanagedAmong(cluster, secrets);
  if (unmanagedObject !== undefined)
    throw new KubeError("invalid", `${unmanagedObject} lacks our label`);
  const renewal = planRenewal(factsOf(cluster, secrets), renewalWants(cluster, now));
  if (renewal === null) return;
  const known = caCertsIn(secrets);
  const kept = renewal.kept.flatMap(({ id }) => known.find((one) => one.id === id) ?? []);
  const made = await makeCa(cluster, renewal);
  const caCerts: readonly Signer[] = [...made, ...kept];
  const names = namesOf(cluster);
  const published = { "ca.crt": caCerts.map(({ cert }) => cert).join("") };
  // Store a new CA before anything that it signs, so that its key can't be lost after use.
  if (made.length > 0) {
    const keys = { "ca.key": caCerts.map(({ key }) => key).join("") };
    const next = {
      name: names.caSecret,
      live: secrets.ca,
      data: { ...published, ...keys },
    };
    await write(connection, cluster, next);
  }
  const { clients, members } = await issue(cluster, { renewal, caCerts, secrets });
  if (needsClientsCertificate(cluster)) {
    await write(connection, cluster, {
      name: names.certificateSecret,
      live: secrets.certificate,
      data: { ...published, ...clients },
    });
  }
  await write(connection, cluster, {
    name: names.peerCertificatesSecret,
    live: secrets.peers,
    data: { ...published, ...members },
  });
}

function toValidity({ notBefore, notAfter }: Lifetime): Validity {
  return {
    notBefore: new Date(notBefore),
    notAfter: new Date(notAfter),
  };
}

async function makeCa(
  { metadata: { namespace, name } }: KVCluster,
  { ca }: Renewal,
): Promise<readonly Signer[]> {
  if (ca === null) return [];
  // X.509 limits a common name to 64 characters. Clients distinguish CAs by their keys anyway.
  const commonName = `KVCluster ${namespace}/${name}`.slice(0, 64);
  const pair = await createCa(commonName, toValidity(ca));
  return [{ ...pair, id: new X509Certificate(pair.cert).fingerprint256 }];
}

type Files = Readonly<Record<string, string>>;

interface Issuing {
  readonly renewal: Renewal;
  readonly caCerts: readonly Signer[];
  readonly secrets: OwnSecrets;
}

/** Issues the due certificates. Members keep their keys, as a running pod can't load a new one. */
async function issue(
  cluster: KVCluster,
  { renewal: { names, signer, lifetime }, caCerts, secrets }: Issuing,
): Promise<{ readonly clients: Files; readonly members: Files }> {
  const ca = caCerts.find(({ id }) => signer === null || id === signer.id);
  if (ca === undefined) throw new Error("no CA can sign the certificates");
  const make = async (file: string, hosts: readonly string[], kept: object): Promise<Files> => {
    const wanted = { ...toValidity(lifetime), ...kept };
    const { cert, key } = await issueCertificate(ca, hosts, wanted);
    return { [`${file}.crt`]: cert, [`${file}.key`]: key };
  };
  const members = names.filter((name) => name !== CLIENTS_CERTIFICATE);
  const isClientsDue = names.includes(CLIENTS_CERTIFICATE);
  const made = members.map((member) =>
    make(member, memberHosts(cluster, member), memberKey(secrets, member)),
  );
  return {
    clients: isClientsDue ? await make("tls", certificateHosts(cluster), {}) : {},
    members: Object.assign({}, ...(await Promise.all(made))),
  };
}

interface NextSecret {
  readonly name: string;
  readonly live: LiveObject | null;
  readonly data: Readonly<Record<string, string>>;
}

/**
 * Writes a Secret.
 * @throws KubeError conflict or alreadyExists after a concurrent write
 */
async function write(
  connection: KubeConnection,
  cluster: KVCluster,
  { name, live, data: texts }: NextSecret,
): Promise<void> {
  const { namespace } = cluster.metadata;
  const encoded = Object.entries(texts).map(([key, text]) => [
    key,
    Buffer.from(text).toString("base64"),
  ]);
  const data = Object.fromEntries(encoded);
  if (live !== null) {
    const { resourceVersion } = live.metadata;
    const target = { resource: resources.secret, key: { namespace, name } };
    await patchObject(connection, target, { metadata: { resourceVersion }, data });
    return;
  }
  const metadata = retainedMetadata(cluster, name);
  const { apiVersion, kind } = resources.secret;
  const secret = { apiVersion, kind, metadata, type: "Opaque", data };
  await createObject(connection, secret, { isConcealed: true });
}
