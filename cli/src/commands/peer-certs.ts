/**
 * `kv peer-certs`: issues the certificates with which nodes that are started by hand authenticate
 * each other. One directory holds the CA and the files of all nodes. The command never overwrites a
 * CA or a private key.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { CertificatePair } from "@kvcluster/certificates";
import { UsageError } from "../exit-codes.ts";
import { alignColumns } from "../output/table.ts";
import type { Session } from "../session.ts";
import { assertNamed, parseDuration } from "../settings.ts";

const CA_DAYS = 3_650;
const DAY_SECONDS = 86_400;
const DEFAULT_CLUSTER = "default";
/** Prefix of the CA's common name. The cluster name follows it, and later runs read it there. */
const CA_NAME_PREFIX = "KVCluster peers of ";
/** X.509 limits a common name to 64 characters. */
const CLUSTER_CHARS_MAX = 64 - CA_NAME_PREFIX.length;
const DNS_LABEL = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;

interface Flags {
  readonly dir: string;
  readonly cluster?: string;
  readonly ttl: string;
  readonly renew?: boolean;
}

interface Files {
  readonly certificateFile: string;
  readonly keyFile: string;
}

interface Ca extends CertificatePair {
  readonly cluster: string;
}

function filesOf(dir: string, name: string): Files {
  return {
    certificateFile: join(dir, `${name}.crt`),
    keyFile: join(dir, `${name}.key`),
  };
}

function existing({ certificateFile, keyFile }: Files): readonly string[] {
  return [certificateFile, keyFile].filter((path) => existsSync(path));
}

/** Checks everything about the arguments before the first file is written. */
function checkArguments(nodes: readonly string[], { dir, cluster, renew }: Flags): void {
  assertNamed("--dir", dir);
  if (cluster !== undefined && !(DNS_LABEL.test(cluster) && cluster.length <= CLUSTER_CHARS_MAX)) {
    throw new UsageError(
      `--cluster must be a DNS label of at most ${CLUSTER_CHARS_MAX} characters`,
    );
  }
  for (const node of nodes) {
    if (!DNS_LABEL.test(node) || node === "ca") {
      throw new UsageError(`"${node}" must be a node's name: a DNS label other than "ca"`);
    }
    const files = filesOf(dir, node);
    const [found] = existing(files);
    if (renew !== true && found !== undefined) {
      throw new UsageError(`${found} already exists. To renew the certificate, add --renew`);
    }
    if (renew === true && !existsSync(files.keyFile)) {
      throw new UsageError(`can't renew the certificate of ${node}: ${files.keyFile} is missing`);
    }
  }
}

/** Writes a certificate and its key to new files. Fails if one of the files exists. */
async function createFiles(files: Files, { cert, key }: CertificatePair): Promise<void> {
  await writeFile(files.keyFile, key, { flag: "wx", mode: 0o600, flush: true });
  await writeFile(files.certificateFile, cert, { flag: "wx", mode: 0o644, flush: true });
}

/** Replaces a certificate file atomically, because a running node may be reading it. */
async function replaceCertificate({ certificateFile }: Files, cert: string): Promise<void> {
  const partial = `${certificateFile}.partial`;
  await writeFile(partial, cert, { mode: 0o644, flush: true });
  await rename(partial, certificateFile);
}

async function createCa({ dir, cluster = DEFAULT_CLUSTER }: Flags): Promise<Ca> {
  const { createCa: createCa2, validForDays } = await import("@kvcluster/certificates");
  const pair = await createCa2(CA_NAME_PREFIX + cluster, validForDays(CA_DAYS));
  await mkdir(dir, { recursive: true, mode: 0o700 });
  await createFiles(filesOf(dir, "ca"), pair);
  return { ...pair, cluster };
}

async function readCa(flags: Flags): Promise<Ca> {
  const { certificateFile, keyFile } = filesOf(flags.dir, "ca");
  const missing = [certificateFile, keyFile].find((path) => !existsSync(path));
  if (missing !== undefined) {
    throw new Error(`the CA is incomplete: restore ${missing}, or use another --dir for a new CA`);
  }
  const [cert, key] = [await readFile(certificateFile, "utf8"), await readFile(keyFile, "utf8")];
  const parsed = new X509Certificate(cert);
  const prefix = `CN=${CA_NAME_PREFIX}`;
  if (!parsed.subject.startsWith(prefix)) {
    throw new Error(`${certificateFile} wasn't created by kv peer-certs: use another --dir`);
  }
  if (!parsed.checkPrivateKey(createPrivateKey(key))) {
    throw new Error(`${keyFile} isn't the key of ${certificateFile}`);
  }
  if (expiryOf(cert).getTime() <= Date.now()) {
    throw new Error(`${certificateFile} has expired: use another --dir for a new CA`);
  }
  const cluster = parsed.subject.slice(prefix.length);
  if (flags.cluster !== undefined && flags.cluster !== cluster) {
    throw new UsageError(`${certificateFile} belongs to the cluster "${cluster}"`);
  }
  return { cert, key, cluster };
}

function expiryOf(cert: string): Date {
  return new Date(new X509Certificate(cert).validTo);
}

/** Issues a node's certificate. A renewal keeps the private key, so only one file changes. */
async function issue(ca: Ca, node: string, flags: Flags & { days: number }): Promise<Date> {
  const { issueCertificate, validForDays } = await import("@kvcluster/certificates");
  const files = filesOf(flags.dir, node);
  const { notBefore, notAfter } = validForDays(Math.min(flags.days, CA_DAYS));
  const pair = await issueCertificate(ca, [node, `kvcluster://${ca.cluster}/${node}`], {
    notBefore,
    notAfter: new Date(Math.min(notAfter.getTime(), expiryOf(ca.cert).getTime())),
    ...(flags.renew === true ? { key: await readFile(files.keyFile, "utf8") } : {}),
  });
  if (flags.renew === true) await replaceCertificate(files, pair.cert);
  else await createFiles(files, pair);
  return expiryOf(pair.cert);
}

export async function peerCerts(
  session: Session,
  words: readonly string[],
  flags: Flags,
): Promise<void> {
  const names = [...new Set(words)];
  const days = parseDuration(flags.ttl, "--ttl") / DAY_SECONDS;
  checkArguments(names, flags);
  const caFiles = filesOf(flags.dir, "ca");
  const isNewCa = flags.renew !== true && existing(caFiles).length === 0;
  const ca = isNewCa ? await createCa(flags) : await readCa(flags);
  const nodes = [];
  for (const name of names) {
    const expires = (await issue(ca, name, { ...flags, days })).toISOString();
    nodes.push({ name, ...filesOf(flags.dir, name), expires });
  }
  const caFile = caFiles.certificateFile;
  const rows = nodes.map((node) => [node.name, node.certificateFile, node.keyFile, node.expires]);
  const text = [
    `${isNewCa ? "Created" : "Used"} the CA of the cluster "${ca.cluster}": ${caFile}`,
    ...alignColumns([["NODE", "CERTIFICATE", "KEY", "EXPIRES"], ...rows], Number.POSITIVE_INFINITY),
    `Give each node its two files and ${caFile} (settings peers.tls.*).`,
    `Keep ${caFiles.keyFile} away from the nodes. You need it to add nodes and to renew.`,
  ];
  await session.print({ cluster: ca.cluster, caFile, isNewCa, nodes }, text.join("\n"));
}
