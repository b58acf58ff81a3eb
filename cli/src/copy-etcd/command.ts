/** `kv copy-etcd`: moves the data of an etcd into a KVCluster while both are in use, or back. */
import { readFile } from "node:fs/promises";
import type { TlsSettings } from "@kvcluster/client";
import { createTokenSource } from "@kvcluster/client/internal";
import { type Stops, withStops } from "../commands/lock.ts";
import { UsageError } from "../exit-codes.ts";
import { Progress } from "../output/progress.ts";
import { type Session, show } from "../session.ts";
import { write } from "../streams.ts";
import { EtcdClient, type EtcdClientOptions } from "./etcd-client.ts";
import { type Compared, EtcdCopy } from "./etcd-copy.ts";
import { rangeOfPrefix } from "./etcd-keys.ts";

interface CopyFlags {
  readonly prefix: string;
  readonly follow?: boolean;
  readonly deleteOthers?: boolean;
  readonly fromUserFile?: string;
  readonly fromCaFile?: string;
  readonly fromCertFile?: string;
  readonly fromKeyFile?: string;
  readonly toUserFile?: string;
}

/** @throws UsageError */
function parseUrls(text: string, name: string): readonly string[] {
  const urls = text.split(",").map((one) => one.trim());
  for (const url of urls) {
    const isUsable = /^https?:\/\/[^/]+\/?$/.test(url) && URL.canParse(url);
    if (!isUsable)
      throw new UsageError(`${name} must be URLs like https://etcd:2379, got "${url}"`);
  }
  return urls;
}

async function readTls(flags: CopyFlags): Promise<TlsSettings> {
  const { fromCaFile, fromCertFile, fromKeyFile } = flags;
  if ((fromCertFile === undefined) !== (fromKeyFile === undefined)) {
    throw new UsageError("--from-cert-file and --from-key-file must be used together");
  }
  const files = { ca: fromCaFile, cert: fromCertFile, key: fromKeyFile };
  const read = Object.entries(files).map(async ([name, path]) =>
    path === undefined ? [] : [[name, await readFile(path, "utf8")]],
  );
  return Object.fromEntries((await Promise.all(read)).flat());
}

/** `NAME:PASSWORD`, in a file: arguments are visible to every user of the machine. */
async function readUser(path: string): Promise<{ name: string; password: string }> {
  const text = (await readFile(path, "utf8")).trimEnd();
  const colon = text.indexOf(":");
  if (colon < 1) throw new UsageError(`${path} must contain NAME:PASSWORD`);
  return { name: text.slice(0, colon), password: text.slice(colon + 1) };
}

async function sourceOptions(urls: string, flags: CopyFlags): Promise<EtcdClientOptions> {
  const user = flags.fromUserFile === undefined ? {} : { user: await readUser(flags.fromUserFile) };
  return { endpoints: parseUrls(urls, "the source"), tls: await readTls(flags), ...user };
}

async function targetOptions(
  urls: string,
  { toUserFile }: CopyFlags,
  { clientOptions: { auth = null, tls = {} } }: Session,
): Promise<EtcdClientOptions> {
  const endpoints = parseUrls(urls, "the target");
  if (toUserFile !== undefined) return { endpoints, tls, user: await readUser(toUserFile) };
  const tokens = createTokenSource(auth);
  return { endpoints, tls, getToken: () => tokens.token() };
}

export async function copyEtcd(
  session: Session,
  [from = "", to = ""]: readonly string[],
  flags: CopyFlags,
): Promise<void> {
  const source = new EtcdClient(await sourceOptions(from, flags));
  const target = new EtcdClient(await targetOptions(to, flags, session));
  const progress = new Progress(session, "compared");
  const copy = new EtcdCopy({
    source,
    target,
    range: rangeOfPrefix(Buffer.from(flags.prefix)),
    deletes: flags.deleteOthers === true,
    onKey: () => progress.add(1, null),
  });
  const abort = (): void => {
    for (const client of [source, target]) client.close();
  };
  const follows = flags.follow === true;
  await withStops(async (stops) => {
    stops.pass = abort;
    try {
      // The two addresses are easily swapped.
      if (flags.deleteOthers === true) await copy.assertSourceHasKeys();
      await run(copy, { session, follows, stops, abort });
    } finally {
      abort();
    }
  });
}

interface Run {
  readonly session: Session;
  readonly follows: boolean;
  readonly stops: Stops;
  readonly abort: () => void;
}

async function run(copy: EtcdCopy, { session, follows, stops, abort }: Run): Promise<void> {
  const finish = new AbortController();
  const work = async (): Promise<Compared> => {
    for (;;) {
      // Only a comparison that begins after the signal has all changes from before it.
      const isLast = !follows || finish.signal.aborted;
      const compared = await copy.synchronize();
      if (isLast) return compared;
      // The first signal from now on begins the last comparison, and the next one ends that, too.
      stops.pass = () => (finish.signal.aborted ? abort() : finish.abort());
      if (!finish.signal.aborted) await note(session, `${describe(compared)}. ${FINISHING}`);
      if (compared.additional > 0) await note(session, `But ${describeOthers(compared)}`);
      await copy.follow(compared.revision, finish.signal, (revision) =>
        showLine(session, `copied revision ${revision}`),
      );
      if (finish.signal.aborted) await note(session, "Comparing the stores a last time.");
    }
  };
  const ended = new AbortController();
  const leases = copy.keepLeases(ended.signal);
  const failed = leases.then(() => Promise.reject(new Error("leases aren't renewed any more")));
  try {
    await report(session, await Promise.race([work(), failed]));
  } finally {
    ended.abort();
    // A renewal may be waiting for a store that doesn't respond.
    abort();
    await leases.catch(() => undefined);
  }
}

/** On a terminal, one line shows how far the copy is. */
async function showLine({ streams }: Session, text: string): Promise<void> {
  if (streams.stderr.isTTY === true) await write(streams.stderr, `\r\u001b[K${text}`);
}

async function note(session: Session, text: string): Promise<void> {
  await showLine(session, "");
  await session.note(text);
}

const FINISHING =
  "Changes are copied as they happen. To finish, stop everything that writes to the source, then " +
  "press Ctrl-C.";

function describe({ keys, revision }: Compared): string {
  return `${keys} keys are the same, as of the source's revision ${revision}`;
}

function describeOthers({ additional, firstAdditional }: Compared): string {
  const first = firstAdditional === null ? "" : `, such as ${show(firstAdditional)}`;
  return `the target has ${additional} more keys${first}: --delete-others deletes them`;
}

async function report(session: Session, compared: Compared): Promise<void> {
  const { keys, revision, changed, additional } = compared;
  const document = { keys, revision: Number(revision), changed, additional };
  await showLine(session, "");
  await session.print(document, describe(compared));
  if (additional > 0) throw new Error(describeOthers(compared));
}
