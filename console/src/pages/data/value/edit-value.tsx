/**
 * Edits a value. It's saved only if the key hasn't changed since. Otherwise the other version is
 * shown beside this one, and the user decides.
 */
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../../api/error-message.ts";
import { formatCount } from "../../../components/formats.ts";
import { lazy } from "../../../components/lazy.tsx";
import { type ByteString, fromText } from "../byte-string.ts";
import { type StoredValue, writeKey } from "../stored-key.ts";
import { BytesDiff } from "./diff-view.tsx";
import { fromDraft, toDraft } from "./draft-text.ts";
import { formatOf } from "./value-format.ts";

const CodeEditor = lazy(() =>
  import("../../../components/code-editor.tsx").then((it) => it.CodeEditor),
);

interface Draft {
  /** The version that is being edited, or null for a new key. */
  readonly base: StoredValue | null;
  readonly text: string;
}

/** Unsaved edits by key, so that they survive when the user opens another key. */
export const drafts: Map<ByteString, Draft> = new Map();

function firstDraft(base: StoredValue | null): Draft {
  const text = base === null ? "" : toDraft(base.value);
  if (text === null) throw new Error("a value that is no text can't be edited");
  return { base, text };
}

export interface EditValueProps {
  readonly name: ByteString;
  /** The key's current version in the cluster. */
  readonly latest: StoredValue | null;
  /** Reads the key again. */
  readonly onRefresh: () => void;
  /** Called when the edit has been saved or discarded. */
  readonly onClose: () => void;
}

interface ConflictProps {
  readonly latest: StoredValue | null;
  readonly mine: ByteString;
  readonly onReplace: () => void;
  readonly onClose: () => void;
}

function Conflict({ latest, mine, onReplace, onClose }: ConflictProps): JSX.Element {
  return (
    <div class="conflict" role="alert">
      <h2>
        {latest === null
          ? "This key was deleted while you were editing it"
          : `Another client changed this key at revision ${formatCount(latest.modRevision)}`}
      </h2>
      <p>
        Nothing was overwritten. {latest === null ? "" : "This is what saving yours would change:"}
      </p>
      {latest === null ? null : <BytesDiff before={latest.value} after={mine} />}
      <p class="act">
        <button type="button" class="btn" onClick={onClose}>
          Discard mine
        </button>
        <button type="button" class="btn danger" onClick={onReplace}>
          {latest === null ? "Create it again" : "Replace theirs with mine"}
        </button>
      </p>
    </div>
  );
}

export function EditValue(props: EditValueProps): JSX.Element {
  const { name, latest, onRefresh } = props;
  const [first] = useState(() => drafts.get(name) ?? firstDraft(latest));
  const { base } = first;
  const toSave = (draft: string): ByteString => fromDraft(draft, base?.value ?? null);
  const format = base === null ? "text" : formatOf(base.value);
  const text = useSignal(first.text);
  const onClose = (): void => {
    drafts.delete(name);
    props.onClose();
  };
  const problem = useSignal<string | null>(null);
  const isBusy = useSignal(false);
  const isConflict = base?.etag !== latest?.etag;
  const save = async (replaced: StoredValue | null): Promise<void> => {
    if (isBusy.value) return;
    isBusy.value = true;
    problem.value = null;
    const saved = text.value;
    try {
      const isDone = await writeKey(name, toSave(saved), replaced);
      onRefresh();
      // The editor stays open if the user has typed more while the value was being saved.
      if (isDone && text.value === saved) onClose();
    } catch (error) {
      problem.value = messageOf(error);
    } finally {
      isBusy.value = false;
    }
  };
  useEffect(() => {
    const listen = (event: KeyboardEvent): void => {
      if (event.key !== "s" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      if (!isConflict) void save(base);
    };
    addEventListener("keydown", listen);
    return () => removeEventListener("keydown", listen);
  });
  const isBroken = format === "json" && formatOf(fromText(text.value)) !== "json";
  return (
    <div class="edit">
      <CodeEditor
        label="New value"
        text={first.text}
        language={format === "hex" ? "text" : format}
        onChange={(next) => {
          text.value = next;
          drafts.set(name, { base, text: next });
        }}
      />
      <p class="bad" role="alert">
        {problem}
      </p>
      {isConflict ? (
        <Conflict
          latest={latest}
          mine={toSave(text.value)}
          onReplace={() => void save(latest)}
          onClose={onClose}
        />
      ) : (
        <p class="act">
          {isBroken ? <span class="warn">This is no longer valid JSON.</span> : null}
          <button type="button" class="btn" onClick={onClose}>
            Cancel
          </button>
          <button
            type="button"
            class="btn primary"
            disabled={isBusy.value}
            onClick={() => void save(base)}
          >
            {isBusy.value ? "Saving…" : base === null ? "Create" : "Save"}
          </button>
        </p>
      )}
    </div>
  );
}
