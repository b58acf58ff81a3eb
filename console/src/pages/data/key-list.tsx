/** The keys of a directory, and the directories in it: a row for each, however many there are. */
import type { Signal } from "@preact/signals";
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useCallback, useEffect, useRef } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import { type Column, DataTable } from "../../components/data-table.tsx";
import { formatCount } from "../../components/formats.ts";
import { Icon } from "../../components/icon.tsx";
import { LongName } from "../../components/long-name.tsx";
import { isShortcut } from "../../shell/shortcuts.ts";
import { type ByteString, fromText, showBytes } from "./byte-string.ts";
import { type Level, useLevel } from "./level.ts";
import type { LevelRow } from "./level-rows.ts";
import { goTo, linkTo } from "./links.ts";
import { summarize } from "./value/value-format.ts";
import type { BrowserView } from "./view.ts";

/** The number of gray placeholder rows that are shown while the next page loads. */
const WAITING_ROWS = 4;
/** The next page is requested when only this many rows are left below the visible ones. */
const ROWS_AHEAD = 60;

function placeOfRow(view: BrowserView, row: LevelRow): BrowserView {
  return row.type === "directory"
    ? { prefix: row.id, key: null, at: view.at }
    : { ...view, key: row.id, showsTree: false };
}

function columnsOf(view: BrowserView): readonly Column<LevelRow>[] {
  return [
    {
      name: "key",
      title: "Key",
      class: "w-key",
      render: (row) => (
        <a
          href={linkTo(placeOfRow(view, row))}
          title={showBytes(row.id)}
          aria-current={row.id === view.key ? "true" : undefined}
        >
          <LongName text={showBytes(row.id.slice(view.prefix.length)) || "(the prefix itself)"} />
        </a>
      ),
    },
    {
      name: "value",
      title: "Value",
      render: (row) => (row.type === "key" ? summarize(atob(row.item.value ?? "")) : "Directory"),
    },
    {
      name: "revision",
      title: "Revision",
      class: "w-age num",
      render: (row) => (row.type === "key" ? formatCount(row.item.modRevision) : ""),
    },
  ];
}

/** Filters a directory by the typed text: by substring if it's small, by prefix if it's large. */
function useFound(
  view: BrowserView,
  level: Level,
  filter: string,
): readonly [Level, readonly LevelRow[]] {
  const { isComplete, rows } = level.state.value;
  const begins = filter === "" || isComplete ? null : `${view.prefix}${fromText(filter)}`;
  const found = useLevel(begins === null ? null : { begin: begins, at: view.at });
  if (found !== null) return [found, found.state.value.rows];
  if (filter === "") return [level, rows];
  const wanted = filter.toLowerCase();
  const { length } = view.prefix;
  const matching = rows.filter(({ id }) =>
    showBytes(id.slice(length)).toLowerCase().includes(wanted),
  );
  return [level, matching];
}

function emptySentence({ prefix, at }: BrowserView, filter: string): string {
  const where = prefix === "" ? "the store" : showBytes(prefix);
  if (filter !== "") return `No name in ${where} contains “${filter}”.`;
  return at === null ? `There are no keys in ${where}.` : `${where} had no keys at revision ${at}.`;
}

export interface KeyListProps {
  readonly view: BrowserView;
  readonly level: Level;
  readonly filter: Signal<string>;
  /** Reloads the list of keys. */
  readonly onRefresh: () => void;
  readonly actions: JSX.Element | null;
}

export function KeyList({ view, level, filter, onRefresh, actions }: KeyListProps): JSX.Element {
  const [shown, rows] = useFound(view, level, filter.value);
  const { isComplete, error, isLive, revision } = shown.state.value;
  const cursor = useSignal<ByteString | null>(view.key);
  useEffect(() => {
    if (view.key !== null) cursor.value = view.key;
  }, [cursor, view.key]);
  const selected = rows.findIndex(({ id }) => id === cursor.value);
  const select = (index: number): void => {
    const row = rows[index];
    if (row === undefined) return;
    cursor.value = row.id;
    if (row.type === "key") goTo(placeOfRow(view, row), { replace: view.key !== null });
  };
  const open = (index: number): void => {
    const row = rows[index];
    if (row !== undefined) goTo(placeOfRow(view, row));
  };
  const { length } = rows;
  const onRange = useCallback(
    (_: number, last: number) => {
      if (last + ROWS_AHEAD >= length) shown.loadMore();
    },
    [shown, length],
  );
  const where = view.prefix === "" ? "all keys" : showBytes(view.prefix);
  return (
    <section class="pane keys" aria-label={`Keys in ${where}`}>
      <div class="pane-head">
        <a
          class="btn icon quiet phone-only"
          href={linkTo({ ...view, key: null, showsTree: true })}
          aria-label="Choose a prefix"
        >
          <Icon name="data" />
        </a>
        <Filter filter={filter} where={where} />
        {actions}
      </div>
      {error === null ? null : (
        <p class="empty" role="alert">
          {messageOf(error)}{" "}
          <button type="button" class="btn" onClick={onRefresh}>
            Try again
          </button>
        </p>
      )}
      {length === 0 && isComplete ? (
        <p class="empty">{emptySentence(view, filter.value)}</p>
      ) : (
        <DataTable
          label="Keys"
          columns={columnsOf(view)}
          count={length + (isComplete || error !== null ? 0 : WAITING_ROWS)}
          rowAt={(index) => rows[index]}
          keyOf={({ id }) => id}
          onRange={onRange}
          selected={selected === -1 ? null : selected}
          onSelect={select}
          onOpen={open}
        />
      )}
      <p class="foot">
        <span>
          {isComplete ? formatCount(length) : `${formatCount(length)} loaded, more follow`}
          {isComplete ? (length === 1 ? " row" : " rows") : ""}
        </span>
        {isLive ? null : (
          <button type="button" class="btn quiet" onClick={onRefresh}>
            Not live: refresh
          </button>
        )}
        <span class="end desk-only">
          <kbd>↑</kbd> <kbd>↓</kbd> move &nbsp; <kbd>⏎</kbd> open &nbsp; <kbd>F</kbd> filter
        </span>
        <span class="end phone-only">
          {revision === null ? "" : `Revision ${formatCount(revision)}`}
        </span>
      </p>
    </section>
  );
}

function Filter({ filter, where }: { filter: Signal<string>; where: string }): JSX.Element {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const listen = (event: KeyboardEvent): void => {
      if (!isShortcut(event, "f")) return;
      event.preventDefault();
      field.current?.focus();
    };
    addEventListener("keydown", listen);
    return () => removeEventListener("keydown", listen);
  }, []);
  return (
    <input
      ref={field}
      class="filter"
      type="search"
      placeholder={`Filter ${where}`}
      aria-label={`Filter ${where}`}
      value={filter.value}
      onInput={(event) => {
        filter.value = event.currentTarget.value;
      }}
    />
  );
}
