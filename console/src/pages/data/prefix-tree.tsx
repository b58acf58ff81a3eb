/**
 * Directories as a tree. Each is read when it's opened: a directory costs one request, however many
 * keys are in it.
 */
import type { ListPage } from "@kvcluster/protocol";
import { type Signal, useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { usePolled } from "../../api/polled.ts";
import { Skeleton } from "../../components/lazy.tsx";
import { type ByteString, fromJson, inQuery, showBytes } from "./byte-string.ts";
import { linkTo, roots } from "./links.ts";
import { type BrowserView, parentOf } from "./view.ts";

const REFRESH_MS = 15_000;
const ROWS_MAX = 1_000;

interface DirectoryProps {
  readonly prefix: ByteString;
  readonly depth: number;
  readonly view: BrowserView;
  readonly opened: Signal<ReadonlySet<ByteString>>;
}

function Directories({ prefix, depth, view, opened }: DirectoryProps): JSX.Element | null {
  const revision = view.at === null ? "" : `&revision=${view.at}`;
  const query = `prefix=${inQuery(prefix)}&delimiter=%2F&keysOnly=true&limit=${ROWS_MAX}`;
  const { value, error } = usePolled<ListPage>(`/v1/kv?${query}${revision}`, REFRESH_MS);
  if (value === null) return error === null ? <Skeleton /> : <p class="empty">{error.message}</p>;
  const directories = (value.prefixes ?? []).map(fromJson);
  if (directories.length === 0 && value.continue === undefined) return null;
  return (
    <ul>
      {directories.map((directory) => (
        <Directory key={directory} prefix={directory} depth={depth} view={view} opened={opened} />
      ))}
      {value.continue === undefined ? null : (
        <li class="more" style={{ "--depth": depth }}>
          <a href={linkTo({ prefix, key: null, at: view.at })}>More in the list</a>
        </li>
      )}
    </ul>
  );
}

function Directory({ prefix, depth, view, opened }: DirectoryProps): JSX.Element {
  const isOpen = opened.value.has(prefix);
  const name = showBytes(prefix.slice(depth === 0 ? 0 : parentOf(prefix).length));
  const toggle = (): void => {
    const next = new Set(opened.value);
    if (!next.delete(prefix)) next.add(prefix);
    opened.value = next;
  };
  return (
    <li style={{ "--depth": depth }}>
      <div class="branch">
        <button
          type="button"
          aria-expanded={isOpen}
          aria-label={`Directories in ${showBytes(prefix)}`}
          onClick={toggle}
        >
          <svg class="i" viewBox="0 0 16 16" aria-hidden="true">
            <path d={isOpen ? "m4 6 4 4 4-4" : "m6 4 4 4-4 4"} />
          </svg>
        </button>
        <a
          class="cut"
          href={linkTo({ prefix, key: null, at: view.at })}
          aria-current={prefix === view.prefix ? "true" : undefined}
          title={showBytes(prefix)}
        >
          {name}
        </a>
      </div>
      {isOpen ? (
        <Directories prefix={prefix} depth={depth + 1} view={view} opened={opened} />
      ) : null}
    </li>
  );
}

/** Returns a directory and all its ancestors. */
function pathTo(prefix: ByteString): readonly ByteString[] {
  return prefix === "" ? [] : [...pathTo(parentOf(prefix)), prefix];
}

export function PrefixTree({ view }: { view: BrowserView }): JSX.Element {
  const opened = useSignal<ReadonlySet<ByteString>>(new Set());
  const { prefix } = view;
  useEffect(() => {
    opened.value = new Set([...opened.value, ...pathTo(prefix)]);
  }, [opened, prefix]);
  const [root] = roots();
  return (
    <nav class="pane tree" aria-label="Prefixes">
      <div class="pane-head">
        <h2>Prefixes</h2>
        {root === "" ? (
          <a class="end" href={linkTo({ prefix: "", key: null, at: view.at })}>
            All keys
          </a>
        ) : null}
      </div>
      {root === "" ? (
        <Directories prefix="" depth={0} view={view} opened={opened} />
      ) : (
        <ul>
          {roots().map((one) => (
            <Directory key={one} prefix={one} depth={0} view={view} opened={opened} />
          ))}
        </ul>
      )}
    </nav>
  );
}
