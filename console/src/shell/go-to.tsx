/** A quick navigation box for pages and keys: press `/`, type a few letters, and press Enter. */

import type { ListPage } from "@kvcluster/protocol";
import { type Signal, signal, useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { fetchJson } from "../api/request.ts";
import { navigate, urlOf } from "../route.ts";
import { offeredPages } from "./pages.ts";
import { isShortcut } from "./shortcuts.ts";

const isOpen: Signal<boolean> = signal(false);

export function openGoTo(): void {
  isOpen.value = true;
}

interface Destination {
  readonly name: string;
  readonly kind: string;
  readonly url: string;
}

const KEYS_MAX = 8;
/** How long typing must pause before matching keys are fetched. */
const DEBOUNCE_MS = 150;

function pagesLike(text: string): readonly Destination[] {
  const wanted = text.toLowerCase();
  return offeredPages()
    .filter(({ title }) => title.toLowerCase().startsWith(wanted))
    .map(({ name, title }) => ({ name: title, kind: "Page", url: urlOf(name) }));
}

async function keysLike(text: string, signal: AbortSignal): Promise<readonly Destination[]> {
  const hasData = offeredPages().some(({ name }) => name === "data");
  if (text === "" || !hasData) return [];
  const query = new URLSearchParams({ prefix: text, limit: String(KEYS_MAX), keysOnly: "true" });
  const { items } = await fetchJson<ListPage>(`/v1/kv?${query}`, { signal });
  return items.flatMap(({ key }) =>
    key === undefined ? [] : [{ name: key, kind: "Key", url: urlOf("data", { key }) }],
  );
}

/** Returns the matching pages at once, and the matching keys once they're fetched. */
function useDestinations(text: string): readonly Destination[] {
  const keys = useSignal<readonly Destination[]>([]);
  useEffect(() => {
    const left = new AbortController();
    const timer = setTimeout(() => {
      keysLike(text, left.signal).then(
        (found) => {
          keys.value = found;
        },
        () => {
          // If keys can't be listed, the box still offers the matching pages.
          if (!left.signal.aborted) keys.value = [];
        },
      );
    }, DEBOUNCE_MS);
    return () => {
      clearTimeout(timer);
      left.abort();
    };
  }, [text, keys]);
  return [...pagesLike(text), ...keys.value];
}

function Box(): JSX.Element {
  const destination = useRef<HTMLDialogElement>(null);
  const text = useSignal("");
  const chosen = useSignal(0);
  const destinations = useDestinations(text.value);
  const at = Math.min(chosen.value, destinations.length - 1);
  useEffect(() => destination.current?.showModal(), []);
  const go = (to: Destination | undefined): void => {
    if (to === undefined) return;
    destination.current?.close();
    navigate(to.url);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
    if (event.key === "Enter") go(destinations[at]);
    else if (step !== 0)
      chosen.value = (at + step + destinations.length) % Math.max(1, destinations.length);
    else return;
    event.preventDefault();
  };
  return (
    <dialog
      ref={destination}
      class="dialog go-to"
      aria-label="Go to"
      onClose={() => {
        isOpen.value = false;
      }}
    >
      <input
        type="text"
        role="combobox"
        aria-label="Page or key"
        aria-expanded={destinations.length > 0}
        aria-controls="places"
        aria-activedescendant={at < 0 ? undefined : `place-${at}`}
        placeholder="Go to page or key"
        autocomplete="off"
        spellcheck={false}
        value={text.value}
        onInput={(event) => {
          text.value = event.currentTarget.value;
          chosen.value = 0;
        }}
        onKeyDown={onKeyDown}
      />
      <div id="places" role="listbox" aria-label="Places">
        {destinations.map((one, index) => (
          <div
            key={one.url}
            id={`place-${index}`}
            role="option"
            tabIndex={-1}
            aria-selected={index === at}
            onMouseDown={() => go(one)}
          >
            <span class="cut">{one.name}</span>
            <span class="dim">{one.kind}</span>
          </div>
        ))}
      </div>
    </dialog>
  );
}

export function GoTo(): JSX.Element | null {
  useEffect(() => {
    const listen = (event: KeyboardEvent): void => {
      if (!isShortcut(event, "/")) return;
      event.preventDefault();
      openGoTo();
    };
    addEventListener("keydown", listen);
    return () => removeEventListener("keydown", listen);
  }, []);
  return isOpen.value ? <Box /> : null;
}
