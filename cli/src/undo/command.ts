/** `kv undo`: finds a deletion in Kubernetes, shows a plan, asks, and writes the objects back. */
import { randomUUID } from "node:crypto";
import type { KVStoreClient } from "@kvcluster/client";
import { pause } from "@kvcluster/client/internal";
import type { PrefixWriter } from "@kvcluster/client/tasks";
import type { RestoreTarget } from "@kvcluster/protocol";
import { countOf } from "../backup/display.ts";
import { writerFor } from "../backup/prefix-writer.ts";
import { archiveUrl, parsePoint, targetOf } from "../backup/source.ts";
import { withSignal } from "../backup/tool.ts";
import { ConditionFailedError, NotFoundError } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import { assertNamed } from "../settings.ts";
import { beforeTermination, findMoment } from "./moment.ts";
import {
  isNeededFromPast,
  neededFromPresent,
  planUndo,
  transactionsOf,
  type UndoPlan,
} from "./plan.ts";
import { ObjectReader, type ReaderFlags, type State, selectionOf } from "./reader.ts";
import { listNames, rowsOf, warningsOf } from "./report.ts";
import { DEFINITIONS, NAMESPACES } from "./resources.ts";
import type { Location, StoredItem } from "./stored-item.ts";
import {
  describeTarget,
  isNamedBy,
  parseWords,
  resolveTarget,
  type Target,
  type TargetWords,
} from "./target.ts";

/** How long to wait for the end of a namespace's deletion. */
const TERMINATION_MS_MAX = 300_000;
const POLL_MS = 500;

interface UndoFlags extends ReaderFlags {
  readonly prefix: string;
  readonly namespace?: string;
  readonly force?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

interface Run {
  readonly session: Session;
  readonly client: KVStoreClient;
  readonly prefix: string;
  readonly flags: UndoFlags;
}

interface Search extends Run {
  readonly reader: ObjectReader;
  readonly target: Target;
  readonly signal: AbortSignal;
}

type DatedPlan = UndoPlan & Pick<State, "revision" | "source">;

export async function undo(
  session: Session,
  words: readonly string[],
  flags: UndoFlags,
): Promise<void> {
  const named = parseWords(words, flags.namespace);
  for (const name of ["prefix", "scratch"] as const) assertNamed(`--${name}`, flags[name]);
  for (const name of ["to", "from"] as const) parsePoint(flags[name], `--${name}`);
  if (flags.archive !== undefined) archiveUrl(session, [flags.archive]);
  const given = (session.currentPrefix + flags.prefix).replace(/\/?$/, "/");
  await session.withClient(async (client) => {
    const run = { session, client, prefix: await findPrefix(client, given), flags };
    await confirmAndApply(run, await withSignal(session, (signal) => makePlan(run, named, signal)));
  });
}

/**
 * Returns the prefix of the API server's keys. If the given one is a tenant's namespace, the API
 * server's default prefix follows it. Every Kubernetes cluster has Namespace objects.
 */
async function findPrefix(client: KVStoreClient, given: string): Promise<string> {
  for (const prefix of [given, `${given}/registry/`]) {
    const first = client.list({ prefix: `${prefix}${NAMESPACES}/`, keysOnly: true, limit: 1 });
    for await (const _entry of first) return prefix;
  }
  return given;
}

async function makePlan(run: Run, named: TargetWords, signal: AbortSignal): Promise<DatedPlan> {
  const reader = new ObjectReader({ ...run, signal });
  const definitions = { path: `${DEFINITIONS}/`, has: () => true };
  const target = await resolveTarget(named, async () => (await reader.live(definitions)).items);
  const search = { ...run, reader, target, signal };
  // The past is read before the wait, during which it may be compacted.
  const { items: past, revision, source } = await readPast(search);
  if (!past.some((item) => isNamedBy(target, item))) {
    throw new NotFoundError(`didn't find ${describeTarget(target)} at revision ${revision}`);
  }
  if (target.directory === NAMESPACES && run.flags.force !== true) {
    await awaitDeletion(search, revision);
  }
  const { items: live } = await reader.live({ path: "", has: neededFromPresent(target, past) });
  return { ...planUndo({ target, past, live, createUid: randomUUID }), revision, source };
}

async function readPast({ reader, target, flags }: Search): Promise<State> {
  const own = selectionOf(target);
  const all = { path: "", has: (location: Location) => isNeededFromPast(target, location) };
  const pointOf = (revision: number): RestoreTarget => ({ type: "revision", revision });
  const at = async (revision: number): Promise<readonly StoredItem[]> =>
    (await reader.at(own, pointOf(revision))).items;
  if (flags.to === undefined) {
    const live = await reader.live(own);
    const history = { live: live.items, changes: () => reader.changes(target, live), at };
    return await reader.at(all, pointOf(await findMoment(target, history)));
  }
  const state = await reader.at(all, targetOf(flags.to, "--to"));
  const isLate = state.items.some((item) => isNamedBy(target, item) && item.isTerminating);
  if (target.name === null || !isLate) return state;
  return await reader.at(all, pointOf(await beforeTermination(state.revision, at)));
}

/**
 * Waits until a terminating namespace is gone. The namespace controller doesn't look at the
 * Namespace again while it deletes the contents, so it would delete the restored objects too.
 */
async function awaitDeletion(search: Search, revision: number): Promise<void> {
  const { session, reader, target, flags, signal } = search;
  const isTerminating = async (): Promise<boolean> =>
    (await reader.live(selectionOf(target))).items.some((item) => item.isTerminating);
  if (!(await isTerminating())) return;
  const what = `namespace ${target.name} is still terminating`;
  if (flags.dryRun === true) return await session.note(`${what}, so the plan will change`);
  if (!session.wantsDocuments) await session.note(`${what}. Waiting until it's gone`);
  const deadlineMs = performance.now() + TERMINATION_MS_MAX;
  while (await isTerminating()) {
    if (performance.now() > deadlineMs) {
      throw new ConditionFailedError(
        `${what}. Remove the finalizers that kubectl describe names, or stop ` +
          `kube-controller-manager and pass --force. Then run it again with --to ${revision}`,
      );
    }
    await pause(POLL_MS, signal);
  }
}

async function confirmAndApply(run: Run, plan: DatedPlan): Promise<void> {
  const { session, flags } = run;
  const { restores, omissions, revision, source } = plan;
  const warnings = warningsOf(plan, revision);
  if (!session.wantsDocuments) {
    await session.printLine(`Plan for restoring revision ${revision}, from the ${source}:`);
    await session.printTable([["ACTION", "KIND", "COUNT", "NAMES"], ...rowsOf(plan)]);
    for (const warning of warnings) await session.printLine(`warning: ${warning}`);
  }
  const writer = writerFor(run.client);
  if (restores.length > 0 && flags.dryRun !== true) {
    const what = `Restore ${countOf(restores.length, "object")} under ${run.prefix}`;
    if (flags.yes !== true) await session.requireConfirmation(`${what} in ${session.clusterName}?`);
    await apply(run, plan, writer);
  }
  const { written, conflicts } = writer;
  const objects = [...restores, ...omissions].map(({ action, item }) => {
    const { kind, namespace, name } = item;
    return { action, kind, namespace, name };
  });
  const text = written === 0 ? "nothing was changed" : `restored ${countOf(written, "object")}`;
  const faster = conflicts.count === 0 ? "" : `. Controllers created ${conflicts.count} more first`;
  await session.print({ revision, source, objects, warnings, written, conflicts }, text + faster);
  const blocked = omissions.filter(({ action }) => action === "blocked").map(({ item }) => item);
  if (blocked.length === 0 || flags.dryRun === true) return;
  throw new ConditionFailedError(`couldn't restore ${describeItems(blocked)}: see the warnings`);
}

function describeItems(items: readonly StoredItem[]): string {
  return listNames(items.map(({ kind, name }) => `${kind} ${name}`));
}

async function apply(run: Run, plan: DatedPlan, writer: PrefixWriter): Promise<void> {
  const { session, prefix } = run;
  try {
    await withSignal(session, async (signal) => {
      for (const restores of transactionsOf(plan.restores)) {
        signal.throwIfAborted();
        const writes = restores.map((one) => ({
          ...one,
          key: Buffer.from(prefix + one.item.path),
        }));
        // It's normal that the controller of a restored owner is faster than the undo.
        const conflict = await writer.writeInOrder(writes, ({ depth }) => depth > 0);
        if (conflict === null) continue;
        throw new ConditionFailedError(`${describeItems([conflict.item])} changed after the plan`);
      }
    });
  } catch (error) {
    const [{ written }, total, { revision }] = [writer, plan.restores.length, plan];
    const text = `stopped after ${written} of ${total} objects. Continue with --to ${revision}`;
    await session.note(
      session.wantsDocuments ? JSON.stringify({ written, total, revision }) : text,
    );
    throw error;
  }
}
