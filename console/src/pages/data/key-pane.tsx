/** The pane that shows one key: its value, its metadata and its actions. */
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import { Dialog } from "../../components/dialog.tsx";
import { formatBytes, formatCount } from "../../components/formats.ts";
import { Icon } from "../../components/icon.tsx";
import { Skeleton } from "../../components/lazy.tsx";
import { LongName } from "../../components/long-name.tsx";
import { isShortcut } from "../../shell/shortcuts.ts";
import { type ByteString, showBytes, toBytes, toText } from "./byte-string.ts";
import { download } from "./download.ts";
import { isCompacted } from "./history.ts";
import type { Level } from "./level.ts";
import { linkTo, mayWrite } from "./links.ts";
import { changedMeanwhile, deleteKey, readKey, type StoredValue, writeKey } from "./stored-key.ts";
import { TimeTravel } from "./time-travel.tsx";
import { toDraft } from "./value/draft-text.ts";
import { drafts, EditValue } from "./value/edit-value.tsx";
import { ValueView } from "./value/value-view.tsx";
import { type BrowserView, directoryOf } from "./view.ts";

export type Read =
  | { readonly type: "reading" }
  | { readonly type: "failed"; readonly why: string }
  /** The key was read. `stored` is null if it doesn't exist. */
  | { readonly type: "read"; readonly stored: StoredValue | null };

interface KeyState {
  readonly read: Read;
  /** The last revision at which the directory's watch saw this key exist, or null if never. */
  readonly existedAt: number | null;
  readonly refresh: () => void;
}

/** Reads a key, now or at a revision, and again whenever the list's watch reports a change. */
function useKey(key: ByteString, at: number | null, level: Level): KeyState {
  const [read, setRead] = useState<Read>({ type: "reading" });
  const [existedAt, setExistedAt] = useState<number | null>(null);
  const [round, setRound] = useState(0);
  const refresh = (): void => setRound((before) => before + 1);
  useEffect(
    () =>
      level.changed.subscribe((keys) => {
        const revision = keys.get(key);
        if (at !== null || revision === undefined) return;
        setExistedAt(revision);
        refresh();
      }),
    [level, key, at],
  );
  const hasBegun = level.hasBegun.value;
  useEffect(() => {
    // Reads the key only once the key list's watch has started, so that no change is missed.
    if (!hasBegun) return;
    const left = new AbortController();
    readKey(key, at, left.signal).then(
      (stored) => setRead({ type: "read", stored }),
      (error: unknown) => {
        if (!left.signal.aborted) setRead({ type: "failed", why: messageOf(error) });
      },
    );
    return () => left.abort();
  }, [key, at, round, hasBegun]);
  return { read, existedAt, refresh };
}

function Stats({ stored }: { stored: StoredValue }): JSX.Element {
  return (
    <dl class="meta">
      {Object.entries({
        Revision: formatCount(stored.modRevision),
        Version: formatCount(stored.version),
        "Created at": formatCount(stored.createRevision),
        Size: formatBytes(stored.value.length),
      }).map(([name, metric]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{metric}</dd>
        </div>
      ))}
    </dl>
  );
}

function CopyButton({ value }: { value: ByteString }): JSX.Element | null {
  const [isCopied, setCopied] = useState(false);
  const text = toText(value);
  // Browsers allow clipboard access only on HTTPS or localhost.
  const canCopy = text !== null && isSecureContext;
  const copyNow = (): void => {
    navigator.clipboard.writeText(text ?? "").then(
      () => setCopied(true),
      () => setCopied(false),
    );
  };
  useEffect(() => {
    const copy = (event: KeyboardEvent): void => {
      const isFree = canCopy && getSelection()?.isCollapsed !== false;
      if (isFree && isShortcut(event, "c")) copyNow();
    };
    addEventListener("keydown", copy);
    return () => removeEventListener("keydown", copy);
  });
  if (!canCopy) return null;
  return (
    <button type="button" class="btn desk-only" onClick={copyNow}>
      <Icon name="copy" />
      {isCopied ? "Copied" : "Copy"} <kbd>C</kbd>
    </button>
  );
}

interface ActionsProps {
  readonly name: ByteString;
  readonly stored: StoredValue;
  /** Opens the editor. Null if the user lacks permission, or a past revision is shown. */
  readonly onEdit: (() => void) | null;
  readonly onDelete: (() => void) | null;
}

function Actions({ name, stored, onEdit, onDelete }: ActionsProps): JSX.Element {
  return (
    <span class="end">
      <CopyButton value={stored.value} />
      <button
        type="button"
        class="btn icon desk-only"
        aria-label="Download"
        title="Download"
        onClick={() => download(showBytes(name).replaceAll("/", "-"), [toBytes(stored.value)])}
      >
        <svg class="i" viewBox="0 0 16 16" aria-hidden="true">
          <path d="M8 2.5v7.500M4.500 7 8 10.500 11.500 7M3 13.500h10" />
        </svg>
      </button>
      {onDelete === null ? null : (
        <button type="button" class="btn" onClick={onDelete}>
          Delete…
        </button>
      )}
      {onEdit === null ? null : (
        <button type="button" class="btn" onClick={onEdit}>
          Edit <kbd>E</kbd>
        </button>
      )}
    </span>
  );
}

function Head({
  view,
  children,
}: {
  view: BrowserView;
  children: JSX.Element | null;
}): JSX.Element {
  const key = view.key ?? "";
  const directory = directoryOf(key);
  return (
    <div class="pane-head">
      <a
        class="btn icon quiet phone-only"
        href={linkTo({ ...view, key: null })}
        aria-label="Back to the keys"
      >
        <Icon name="back" />
      </a>
      <h1 class="cut" title={showBytes(key)}>
        <span class="dim">{showBytes(directory)}</span>
        <LongName text={showBytes(key.slice(directory.length))} />
      </h1>
      {children}
    </div>
  );
}

interface AbsentProps {
  readonly view: BrowserView;
  /** The last version of the key that this page has seen, or null. */
  readonly last: StoredValue | null;
  readonly existedAt: number | null;
  readonly onChanged: () => void;
}

/** Restores a deleted key's last version, which may be newer than the one that the page saw. */
async function restoreLast(
  key: ByteString,
  seen: StoredValue,
  existedAt: number | null,
): Promise<void> {
  const reading = existedAt === null ? Promise.resolve(null) : readKey(key, existedAt);
  const found = await reading.catch((error: unknown) => {
    // If the key's last version was compacted, restores the version that this page last saw.
    if (isCompacted(error)) return null;
    throw error;
  });
  const isNewer = found !== null && found.modRevision > seen.modRevision;
  await writeKey(key, (isNewer ? found : seen).value, null);
}

/** Shows a key that doesn't exist, and offers to restore it if this page has seen it. */
function Absent({ view, last, existedAt, onChanged }: AbsentProps): JSX.Element {
  const [problem, setProblem] = useState<string | null>(null);
  const key = view.key ?? "";
  if (view.at !== null) {
    return <p class="note">This key didn't exist at revision {formatCount(view.at)}.</p>;
  }
  if (last === null) return <p class="note">This key doesn't exist.</p>;
  const undo = (): void => {
    restoreLast(key, last, existedAt).then(onChanged, (error: unknown) =>
      setProblem(messageOf(error)),
    );
  };
  return (
    <div class="gone" role="status">
      <p>This key was deleted.</p>
      {mayWrite(key) ? (
        <button type="button" class="btn" onClick={undo}>
          Undo
        </button>
      ) : null}
      {problem === null ? null : <p class="bad">{problem}</p>}
    </div>
  );
}

function DeleteDialog({
  name,
  stored,
  onChanged,
  onClose,
}: {
  readonly name: ByteString;
  readonly stored: StoredValue;
  readonly onChanged: () => void;
  readonly onClose: () => void;
}): JSX.Element {
  return (
    <Dialog
      title="Delete this key?"
      confirm="Delete"
      isDangerous
      onConfirm={async () => {
        const isDone = await deleteKey(name, stored);
        onChanged();
        if (!isDone) throw changedMeanwhile(name);
      }}
      onClose={onClose}
    >
      <p>
        Clients that read <code>{showBytes(name)}</code> won't find it any more. Its versions stay
        in the history until they are compacted.
      </p>
    </Dialog>
  );
}

interface StoredProps {
  readonly view: BrowserView;
  readonly stored: StoredValue;
  readonly onEdit: () => void;
  readonly onChanged: () => void;
}

function Stored({ view, stored, onEdit, onChanged }: StoredProps): JSX.Element {
  const key = view.key ?? "";
  /** The version that the delete dialog opened with. The delete fails if the key has changed. */
  const [toDelete, setToDelete] = useState<StoredValue | null>(null);
  const isOpen = view.at === null && mayWrite(key);
  const isText = useMemo(() => toDraft(stored.value) !== null, [stored]);
  const canEdit = isOpen && isText;
  useEffect(() => {
    const listen = (event: KeyboardEvent): void => {
      if (!canEdit || !isShortcut(event, "e")) return;
      event.preventDefault();
      onEdit();
    };
    addEventListener("keydown", listen);
    return () => removeEventListener("keydown", listen);
  });
  return (
    <>
      <Head view={view}>
        <Actions
          name={key}
          stored={stored}
          onEdit={canEdit ? onEdit : null}
          onDelete={isOpen ? () => setToDelete(stored) : null}
        />
      </Head>
      <Stats stored={stored} />
      <ValueView value={stored.value} />
      <TimeTravel view={view} name={key} latest={stored} onChanged={onChanged} />
      {toDelete === null ? null : (
        <DeleteDialog
          name={key}
          stored={toDelete}
          onChanged={onChanged}
          onClose={() => setToDelete(null)}
        />
      )}
    </>
  );
}

/** Shows the selected key. It keeps the key's last value, so don't reuse it for another key. */
export function KeyPane({ view, level }: { view: BrowserView; level: Level }): JSX.Element {
  const key = view.key ?? "";
  const { read, existedAt, refresh } = useKey(key, view.at, level);
  const last = useRef<StoredValue | null>(null);
  const isEditing = useSignal(view.at === null && drafts.has(key));
  const latest = read.type === "read" ? read.stored : null;
  if (latest !== null) last.current = latest;
  if (isEditing.value && read.type === "read") {
    return (
      <article class="pane key" aria-label={showBytes(key)}>
        <Head view={view}>{null}</Head>
        <EditValue
          name={key}
          latest={latest}
          onRefresh={refresh}
          onClose={() => {
            isEditing.value = false;
          }}
        />
      </article>
    );
  }
  return (
    <article class="pane key" aria-label={showBytes(key)}>
      {latest === null ? <Head view={view}>{null}</Head> : null}
      {read.type === "reading" ? <Skeleton /> : null}
      {read.type === "failed" ? (
        <p class="bad" role="alert">
          {read.why}
        </p>
      ) : null}
      {read.type === "read" && latest === null ? (
        <Absent view={view} last={last.current} existedAt={existedAt} onChanged={refresh} />
      ) : null}
      {latest === null ? null : (
        <Stored
          view={view}
          stored={latest}
          onEdit={() => {
            isEditing.value = true;
          }}
          onChanged={refresh}
        />
      )}
    </article>
  );
}
