/** Actions on a whole prefix: view or restore an earlier revision, export and import. */
import type { BatchOperation } from "@kvcluster/protocol";
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { messageOf } from "../../api/error-message.ts";
import { fetchJson } from "../../api/request.ts";
import { Dialog } from "../../components/dialog.tsx";
import { formatCount } from "../../components/formats.ts";
import { showBytes } from "./byte-string.ts";
import { exportKeys, TRANSFER_CHARS_MAX, tooLarge } from "./export-keys.ts";
import { decodeFile, parseLines, toBatches } from "./json-lines.ts";
import { mayWrite, mayWriteBelow } from "./links.ts";
import { listAll } from "./list-all.ts";
import { Past } from "./past.tsx";
import { PrefixChanges } from "./prefix-changes.tsx";
import { RestorePrefix } from "./restore-prefix.tsx";
import type { BrowserView } from "./view.ts";

async function readFile(file: File): Promise<readonly BatchOperation[]> {
  if (file.size > TRANSFER_CHARS_MAX) throw tooLarge("import");
  return parseLines(decodeFile(await file.arrayBuffer()));
}

/**
 * Imports from the start, even after a failure, because rewriting the same values is harmless.
 * @param isWanted returns false to stop between two requests; earlier writes stay
 */
async function importAll(
  operations: readonly BatchOperation[],
  isWanted: () => boolean,
  onWritten: (keys: number) => void,
): Promise<void> {
  for (const batch of toBatches(operations)) {
    if (!isWanted()) return;
    await fetchJson("/v1/batch", { method: "POST", json: { operations: batch } });
    onWritten(batch.length);
  }
}

function ImportDialog({ onClose }: { onClose: () => void }): JSX.Element {
  const operations = useSignal<readonly BatchOperation[] | null>(null);
  const problem = useSignal<string | null>(null);
  const done = useSignal(0);
  const choose = (file: File | undefined): void => {
    operations.value = null;
    problem.value = null;
    if (file === undefined) return;
    readFile(file).then(
      (found) => {
        operations.value = found;
      },
      (error: unknown) => {
        problem.value = messageOf(error);
      },
    );
  };
  const all = operations.value ?? [];
  const deletions = all.filter(({ type }) => type === "delete").length;
  return (
    <Dialog
      title="Import keys"
      confirm={all.length === 0 ? "Import" : `Import ${formatCount(all.length)} keys`}
      isReady={all.length > 0}
      onConfirm={async (isOpen) => {
        done.value = 0;
        await importAll(all, isOpen, (keys) => {
          done.value += keys;
        });
      }}
      onClose={onClose}
    >
      <p>
        Imports a file from <code>kv export</code> or from this console. Existing keys get the
        values from the file. All other keys stay as they are.
      </p>
      <label for="import-file">File</label>
      <input
        id="import-file"
        type="file"
        onChange={({ currentTarget }) => choose(currentTarget.files?.[0])}
      />
      <p class="bad" role="alert">
        {problem}
      </p>
      {deletions === 0 ? null : (
        <p class="warn">Keys that the file deletes: {formatCount(deletions)}.</p>
      )}
      {done.value === 0 ? null : (
        <p>
          {formatCount(done.value)} of {formatCount(all.length)} are written.
        </p>
      )}
    </Dialog>
  );
}

export function DirectoryPane({ view }: { view: BrowserView }): JSX.Element {
  const { prefix, at } = view;
  const isExporting = useSignal(false);
  const isImporting = useSignal(false);
  const problem = useSignal<string | null>(null);
  const save = async (): Promise<void> => {
    isExporting.value = true;
    problem.value = null;
    try {
      await exportKeys(prefix, listAll(prefix, at), "export");
    } catch (error) {
      problem.value = messageOf(error);
    } finally {
      isExporting.value = false;
    }
  };
  return (
    <section class="pane key" aria-label="This prefix">
      <div class="pane-head">
        <h1 class="cut">{prefix === "" ? "All keys" : showBytes(prefix)}</h1>
      </div>
      <p class="note">
        Choose a key to see its value and its history. To restore deleted keys, go to a time before
        the deletion.
      </p>
      <Past view={view} />
      <p class="act">
        <button type="button" class="btn" disabled={isExporting.value} onClick={() => void save()}>
          {isExporting.value ? "Exporting…" : "Export"}
        </button>
        {at === null && mayWriteBelow(prefix) ? (
          <button
            type="button"
            class="btn"
            onClick={() => {
              isImporting.value = true;
            }}
          >
            Import…
          </button>
        ) : null}
      </p>
      <p class="bad" role="alert">
        {problem}
      </p>
      {at !== null && mayWrite(prefix) ? <RestorePrefix prefix={prefix} at={at} /> : null}
      {at === null ? null : <PrefixChanges prefix={prefix} at={at} />}
      {isImporting.value ? (
        <ImportDialog
          onClose={() => {
            isImporting.value = false;
          }}
        />
      ) : null}
    </section>
  );
}
