/**
 * Restores a prefix from the history. It compares the same two revisions twice, for the plan and
 * for the writes, so it writes exactly what it showed and holds only a page of each in memory.
 */
import {
  type Batch,
  isBatchFull,
  type Mode,
  type PlannedWrite,
  type PrefixPlan,
  PrefixWriter,
  planRestore,
  type RestoreParts,
  Tally,
} from "@kvcluster/client/tasks";
import type { TransactionRequest, TransactionResponse } from "@kvcluster/protocol";
import { storedFormatOf } from "@kvcluster/protocol/kubernetes-format";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { fetchRetrying } from "../../api/request.ts";
import { Choice } from "../../components/field.tsx";
import { countOf, formatCount } from "../../components/formats.ts";
import { type Plan, PlanDialog, type Run, when } from "../../components/plan-dialog.tsx";
import { type ByteString, fromBytes, fromJson, showBytes, toBytes } from "./byte-string.ts";
import { linkTo } from "./links.ts";
import { listAll, readableRevision } from "./list-all.ts";
import { explainCompaction } from "./past.tsx";

const EXAMPLES_SHOWN = 3;
const modes: readonly (readonly [Mode, string])[] = [
  ["add", "Only recreate deleted keys"],
  ["overwrite", "Also overwrite changed keys"],
  ["mirror", "Also overwrite changed keys, and delete newer ones"],
];

interface Restore {
  readonly prefix: ByteString;
  readonly mode: Mode;
  readonly at: number;
  /** The store's revision when the plan was made. */
  readonly now: number;
}

const show = (key: Uint8Array): string => showBytes(fromBytes(key));
const base64 = (bytes: Uint8Array): string => btoa(fromBytes(bytes));

function compare(
  { prefix, mode, at, now }: Restore,
  signal: AbortSignal,
  onWrite: RestoreParts["onWrite"],
): Promise<PrefixPlan> {
  async function* keysAt(revision: number) {
    for await (const item of listAll(prefix, revision)) {
      signal.throwIfAborted();
      const { modRevision, lease = null } = item;
      const [key, value] = [toBytes(fromJson(item)), toBytes(atob(item.value ?? ""))];
      yield { key, value, modRevision, lease, hasLease: lease !== null };
    }
  }
  return planRestore({
    mode,
    show,
    onWrite,
    live: keysAt(now),
    isKubernetes: ({ value }) => storedFormatOf(value) !== null,
    readPast: async (visit) => {
      for await (const key of keysAt(at)) await visit(key);
      return at;
    },
  }).catch(explainCompaction);
}

function commit(batch: Batch): Promise<TransactionResponse> {
  const json: TransactionRequest = {
    compare: batch.map(({ key, modRevision }) => ({
      keyBase64: base64(key),
      target: "modRevision",
      operator: "=",
      operand: modRevision,
    })),
    success: batch.map(({ key, value }) =>
      value === null
        ? { type: "delete", keyBase64: base64(key) }
        : { type: "put", keyBase64: base64(key), value: base64(value) },
    ),
  };
  return fetchRetrying("/v1/txn", { method: "POST", json });
}

function describe(verb: string, { count, examples }: Tally, why = ""): readonly string[] {
  const names = [...examples.slice(0, EXAMPLES_SHOWN), ...when(count > EXAMPLES_SHOWN, "…")];
  return when(count > 0, `${verb} ${countOf(count, "key")}${why}: ${names.join(", ")}`);
}

async function apply(
  restore: Restore,
  total: number,
  { signal, report }: Run,
): Promise<JSX.Element> {
  const writer = new PrefixWriter(commit, new Tally(show));
  const outcome = (): string =>
    [
      `Changed ${formatCount(writer.written)} of ${countOf(total, "key")}.`,
      ...describe("Skipped", writer.conflicts, " that changed after the plan"),
    ].join(" ");
  const batch: PlannedWrite[] = [];
  const flush = async (): Promise<void> => {
    if (batch.length === 0) return;
    await writer.writeInOrder(batch.splice(0), () => true).finally(() => report(outcome()));
  };
  report(outcome());
  await compare(restore, signal, async (write) => {
    if (isBatchFull(batch, write)) await flush();
    batch.push(write);
  });
  await flush();
  return (
    <>
      <p class={writer.written < total ? "warn" : ""}>{outcome()}</p>
      <p>
        <a href={linkTo({ prefix: restore.prefix, key: null, at: null })}>Show the current keys</a>
      </p>
    </>
  );
}

async function makePlan(wanted: Omit<Restore, "now">, { signal, report }: Run): Promise<Plan> {
  const restore = { ...wanted, now: await readableRevision(wanted.prefix, null) };
  let total = 0;
  const { keys } = await compare(restore, signal, () => {
    total += 1;
    if (total % 1_000 === 0) report(`Found ${countOf(total, "difference")} so far.`);
    return Promise.resolve();
  });
  return {
    steps: [
      ...describe("Create", keys.add),
      ...describe("Overwrite", keys.overwrite),
      ...describe("Delete", keys.delete),
    ],
    notes: [
      ...describe("Keeps", keys.unchanged, " with the same value"),
      ...describe("Keeps", keys.keepChanged, " changed since"),
      ...describe("Keeps", keys.keepNewer, " created since"),
    ],
    warnings: [
      ...describe("Leaves out", keys.skipLeased, " with a lease"),
      ...describe("Leaves out", keys.skipKubernetes, " of Kubernetes, for which you need kv undo"),
    ],
    confirm: `Change ${countOf(total, "key")}`,
    isDangerous: total > keys.add.count,
    apply: (run) => apply(restore, total, run),
  };
}

export function RestorePrefix({ prefix, at }: Pick<Restore, "prefix" | "at">): JSX.Element {
  /** Null while the dialog is closed. */
  const [mode, setMode] = useState<Mode | null>(null);
  return (
    <section class="prefix-changes" aria-label="Restore">
      <button type="button" class="btn" onClick={() => setMode("add")}>
        Restore these keys…
      </button>
      {mode === null ? null : (
        <PlanDialog
          title={`Restore ${showBytes(prefix) || "all keys"} to revision ${formatCount(at)}`}
          makePlan={(run) => makePlan({ prefix, at, mode }, run)}
          onClose={() => setMode(null)}
        >
          <p>
            The old values are written as new versions, in several transactions. A key that changes
            after the plan is skipped.
          </p>
          <Choice label="What to restore" value={mode} options={modes} onChange={setMode} />
        </PlanDialog>
      )}
    </section>
  );
}
