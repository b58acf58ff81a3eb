/**
 * The data page: a directory tree, the keys of one directory, and one key. The URL holds the
 * current view, so that each key has a link.
 */
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { isShortcut } from "../../shell/shortcuts.ts";
import type { ByteString } from "./byte-string.ts";
import { DirectoryPane } from "./directory-pane.tsx";
import { KeyList } from "./key-list.tsx";
import { KeyPane } from "./key-pane.tsx";
import { useLevel } from "./level.ts";
import { currentView, mayWriteBelow } from "./links.ts";
import { NewKeyDialog } from "./new-key-dialog.tsx";
import { PastBanner } from "./past.tsx";
import { PrefixTree } from "./prefix-tree.tsx";
import type { BrowserView } from "./view.ts";

function paneOf({ key, showsTree }: BrowserView): string {
  if (showsTree === true) return "tree";
  return key === null ? "keys" : "key";
}

function NewKeyButton({ prefix }: { prefix: ByteString }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  useEffect(() => {
    const listen = (event: KeyboardEvent): void => {
      if (!isShortcut(event, "n")) return;
      event.preventDefault();
      setOpen(true);
    };
    addEventListener("keydown", listen);
    return () => removeEventListener("keydown", listen);
  }, []);
  return (
    <>
      <button type="button" class="btn" onClick={() => setOpen(true)}>
        New key <kbd>N</kbd>
      </button>
      {isOpen ? <NewKeyDialog prefix={prefix} onClose={() => setOpen(false)} /> : null}
    </>
  );
}

export function DataPage(): JSX.Element | null {
  const view = currentView();
  const { prefix, key, at } = view;
  const [round, setRound] = useState(0);
  const level = useLevel({ begin: prefix, at }, round);
  const filter = useSignal("");
  useEffect(() => {
    filter.value = "";
  }, [filter, prefix]);
  if (level === null) return null;
  return (
    <>
      {at === null ? null : <PastBanner view={view} at={at} />}
      {/* A phone hides the pane that has the heading. */}
      {key === null ? <h1 class="sr phone-only">Data</h1> : null}
      <div class={`data shows-${paneOf(view)}${at === null ? "" : " in-past"}`}>
        <PrefixTree view={view} />
        <KeyList
          key={prefix}
          view={view}
          level={level}
          filter={filter}
          onRefresh={() => setRound(round + 1)}
          actions={at === null && mayWriteBelow(prefix) ? <NewKeyButton prefix={prefix} /> : null}
        />
        {key === null ? (
          <DirectoryPane key={`${at} ${prefix}`} view={view} />
        ) : (
          <KeyPane key={`${at} ${key}`} view={view} level={level} />
        )}
      </div>
    </>
  );
}
