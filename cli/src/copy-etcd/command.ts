/** `kv copy-etcd` and `kv snapshot import-etcd`: their flags, signals and output. */
import { open, readFile } from "node:fs/promises";
import { status } from "@grpc/grpc-js";
import type { TlsSettings } from "@kvcluster/client";
import { createTokenSource, pause, readPassword } from "@kvcluster/client/internal";
import { type Stops, withStops } from "../commands/lock.ts";
import { UsageError } from "../exit-codes.ts";
import { Progress } from "../output/progress.ts";
import { type Session, show } from "../session.ts";
import { assertNamed } from "../settings.ts";
import { write } from "../streams.ts";
import { type Accounts, type CopiedAccounts, copyAccounts, readAccounts } from "./accounts.ts";
import type { Compared, Copy } from "./copy.ts";
import { EtcdClient, type EtcdClientOptions, EtcdError } from "./etcd-client.ts";
import { rangeOfPrefix } from "./etcd-keys.ts";
import { createStepper, findObstacle, Import, readProgress } from "./import.ts";
import { LiveSource } from "./live-source.ts";
import { Merge } from "./merge.ts";
import { SnapshotSource } from "./snapshot-source.ts";

const LAG_INTERVAL_MS = 1_000;

interface CopyFlags {
  readonly prefix: string;
  readonly follow?: boolean;
  readonly keepRevisions?: boolean;
  readonly abandon?: boolean;
  readonly deleteOthers?: boolean;
  readonly fromUserFile?: string;
  readonly fromCaFile?: string;
  readonly fromCertFile?: string;
  readonly fromKeyFile?: string;
  readonly toUserFile?: string;
}

/**
 * Parses a list of endpoint URLs.
 * @throws UsageError
 */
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

/** Reads `NAME:PASSWORD` from a file, because arguments are visible to all local users. */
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
  { toUserFile }: Pick<CopyFlags, "toUserFile">,
  { clientOptions: { auth = null, tls = {} } }: Session,
): Promise<EtcdClientOptions> {
  const endpoints = parseUrls(urls, "the target");
  if (toUserFile !== undefined) return { endpoints, tls, user: await readUser(toUserFile) };
  if (auth !== null && ("password" in auth || "passwordFile" in auth)) {
    return { endpoints, tls, user: { name: auth.user, password: await readPassword(auth) } };
  }
  const tokens = createTokenSource(auth);
  return { endpoints, tls, getToken: () => tokens.token() };
}

interface Run {
  readonly session: Session;
  readonly flags: CopyFlags;
  /** The client of the source. */
  readonly client: EtcdClient;
  readonly source: LiveSource;
  readonly target: EtcdClient;
  readonly stops: Stops;
  readonly abort: () => void;
}

export async function copyEtcd(
  session: Session,
  [from = "", to = ""]: readonly string[],
  flags: CopyFlags,
): Promise<void> {
  const client = new EtcdClient(await sourceOptions(from, flags));
  const range = rangeOfPrefix(Buffer.from(flags.prefix));
  const source = new LiveSource(client, range, (text) => note(session, text));
  const target = new EtcdClient(await targetOptions(to, flags, session));
  const abort = (): void => {
    for (const one of [client, target]) one.close();
  };
  await withStops(async (stops) => {
    stops.pass = abort;
    const run = { session, flags, client, source, target, stops, abort };
    await (flags.abandon === true ? abandon(run) : copyAll(run)).finally(abort);
  });
}

export async function importSnapshot(
  session: Session,
  [path = "", to = ""]: readonly string[],
): Promise<void> {
  assertNamed("the file", path);
  const target = new EtcdClient(await targetOptions(to, {}, session));
  await using file = await open(path);
  const source = await SnapshotSource.open(file);
  const accounts = source.accounts();
  try {
    const copy = await Import.begin({ source, target, onKey: countKeys(session) });
    const copied = await addAccounts(session, accounts, target);
    await report(session, await copy.finish(), { keepsRevisions: true, ...copied });
  } finally {
    target.close();
  }
}

async function addAccounts(
  session: Session,
  accounts: Accounts,
  target: EtcdClient,
): Promise<CopiedAccounts> {
  const copied = await copyAccounts(accounts, target);
  for (const what of copied.skipped) await note(session, `Skipped ${what}`);
  if (copied.needPassword.length > 0) {
    const names = JSON.stringify(copied.needPassword);
    await note(session, `These users need a new password (kv users rotate NAME): ${names}`);
  }
  return copied;
}

/** Returns the source's users and roles, or why they aren't copied. */
async function findAccounts({ client, flags }: Run, copy: Copy): Promise<Accounts | string> {
  if (!(copy instanceof Import) || flags.prefix !== "") return "this isn't an import of all keys";
  try {
    // A KVCluster's users may have namespaces. etcd's API hides them, so a copy would allow more.
    await readProgress(client);
    return "the source is a KVCluster";
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    if (error.status !== status.UNIMPLEMENTED) return "the source may be a KVCluster";
  }
  return await readAccounts(client).catch((error: unknown) => {
    if (error instanceof EtcdError) return error.message;
    throw error;
  });
}

async function abandon({ session, target }: Run): Promise<void> {
  const progress = await readProgress(target);
  if (!progress.isActive) throw new Error("the target has no unfinished import");
  await createStepper(target, progress)({ $case: "finish", value: {} });
  const { revision, isLoading } = progress;
  const state = isLoading ? "only some of the keys" : `unverified data up to revision ${revision}`;
  const document = { revision: Number(revision), isLoading };
  await session.print(document, `The target accepts clients now, with ${state}`);
}

/**
 * Returns why the copy can't keep etcd's revisions, or null.
 * @throws Error if it can't copy
 */
async function findReasonToMerge({ source, target, flags }: Run): Promise<string | null> {
  const id = await source.identify();
  try {
    const progress = await readProgress(target);
    const obstacle = findObstacle(progress, id);
    if (obstacle === null) return null;
    if (progress.isActive) throw new Error(`${obstacle}: finish that import, or use --abandon`);
    if (progress.source !== id || flags.deleteOthers === true) return obstacle;
    throw new Error(`${obstacle}: use a new store, or --delete-others to overwrite its changes`);
  } catch (error) {
    if (error instanceof EtcdError && error.isSharded) return "the target is sharded";
    const code = error instanceof EtcdError ? error.status : null;
    if (code === status.UNIMPLEMENTED) return "the target isn't a KVCluster";
    if (code === status.PERMISSION_DENIED) return "the token lacks admin, or write on all keys";
    throw error;
  }
}

async function openCopy(run: Run): Promise<Copy> {
  const { session, flags, source, target } = run;
  const options = { source, target, onKey: countKeys(session) };
  const reason = await findReasonToMerge(run);
  const onLateWrite = async (key: Uint8Array): Promise<void> => {
    const problem = `a client still writes to the source, for example to ${show(key)}`;
    if (flags.follow === true) throw new Error(`${problem}: stop it, and run this again`);
    await note(session, `The copy will lack later changes: ${problem}.`);
  };
  if (reason === null) {
    await note(
      session,
      "Keeping revisions. The target rejects clients until the copy is finished.",
    );
    return await Import.begin({ ...options, onLateWrite });
  }
  if (flags.keepRevisions === true) throw new Error(`revisions can't be kept: ${reason}`);
  await note(session, `Keys get new revisions, in their order of creation, because ${reason}.`);
  const merge = new Merge({ ...options, deletes: flags.deleteOthers === true });
  // Rejects an empty source, as swapped addresses would otherwise delete all the target's keys.
  if (flags.deleteOthers === true) await merge.assertSourceHasKeys();
  return merge;
}

async function copyAll(run: Run): Promise<void> {
  const copy = await openCopy(run);
  const accounts = await findAccounts(run, copy);
  const isSkipped = typeof accounts === "string";
  if (isSkipped) await note(run.session, `Users and roles aren't copied: ${accounts}.`);
  const copied = isSkipped ? {} : await addAccounts(run.session, accounts, run.target);
  const ended = new AbortController();
  const work = async (): Promise<void> => {
    if (run.flags.follow === true) await followUntilSignal(copy, run);
    const compared = await copy.finish();
    ended.abort();
    await report(run.session, compared, { keepsRevisions: copy instanceof Import, ...copied });
  };
  const background = [showLag(copy, run, ended.signal)];
  if (copy instanceof Merge) background.push(copy.keepLeases(ended.signal));
  const working = work();
  try {
    await Promise.race([working, Promise.all([working, ...background])]);
  } finally {
    ended.abort();
  }
}

async function followUntilSignal(copy: Copy, run: Run): Promise<void> {
  const { session, stops, abort } = run;
  const finish = new AbortController();
  while (!finish.signal.aborted) {
    const compared = await copy.synchronize();
    if (finish.signal.aborted) break;
    // From now on, a first Ctrl-C finishes the copy with a comparison, and a second aborts it.
    stops.pass = () => (finish.signal.aborted ? abort() : finish.abort());
    await note(session, `${describe(compared)}. ${FINISHING}`);
    if (compared.additional > 0) await note(session, `But ${describeOthers(compared)}`);
    await copy.follow(finish.signal);
  }
  await note(session, `${await describeLag(copy, run)}. Comparing the stores a last time.`);
}

async function describeLag(copy: Copy, { source }: Run): Promise<string> {
  const lag = Math.max(0, Number((await source.newestRevision()) - copy.revision));
  return `Copied revision ${copy.revision}, lag: ${lag} revisions behind the source`;
}

async function showLag(copy: Copy, run: Run, signal: AbortSignal): Promise<void> {
  const print = run.session.streams.stderr.isTTY === true ? showLine : note;
  let shown = "";
  for (
    await pause(LAG_INTERVAL_MS, signal);
    !signal.aborted;
    await pause(LAG_INTERVAL_MS, signal)
  ) {
    const text = await describeLag(copy, run);
    if (text !== shown && copy.revision > 0n && !signal.aborted) await print(run.session, text);
    shown = text;
  }
}

function countKeys(session: Session): () => Promise<void> {
  const progress = new Progress(session, "compared");
  return () => progress.add(1, null);
}

/** Shows the copy's progress in one line, if the output is a terminal. */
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

async function report(session: Session, compared: Compared, details: object): Promise<void> {
  const { keys, revision, changed, additional } = compared;
  const document = { keys, revision: Number(revision), changed, additional, ...details };
  await showLine(session, "");
  await session.print(document, describe(compared));
  if (additional > 0) throw new Error(describeOthers(compared));
}
