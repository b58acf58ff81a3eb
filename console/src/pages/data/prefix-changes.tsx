/** Shows which keys below a prefix differ between two revisions, and how. */
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { messageOf } from "../../api/error-message.ts";
import { formatCount } from "../../components/formats.ts";
import { type ByteString, fromJson, showBytes } from "./byte-string.ts";
import { listAll } from "./list-all.ts";
import { DiffView } from "./value/diff-view.tsx";

/** Maximum number of keys to compare, because the tab holds both revisions in memory. */
const COMPARED_KEYS_MAX = 20_000;
const COMPARED_CHARS_MAX = 32 * 1_024 * 1_024;
const SHOWN_MAX = 200;

interface Change {
  /** The key without the prefix. */
  readonly name: ByteString;
  /** The value at the earlier revision, or null if the key didn't exist. */
  readonly before: ByteString | null;
  readonly after: ByteString | null;
}

async function readValues(
  prefix: ByteString,
  at: number | null,
): Promise<ReadonlyMap<ByteString, ByteString>> {
  const values = new Map<ByteString, ByteString>();
  let chars = 0;
  for await (const item of listAll(prefix, at)) {
    const value = atob(item.value ?? "");
    values.set(fromJson(item).slice(prefix.length), value);
    chars += value.length;
    if (values.size > COMPARED_KEYS_MAX || chars > COMPARED_CHARS_MAX) {
      throw new Error("This prefix is too large. Compare two files of kv export --revision.");
    }
  }
  return values;
}

async function findChanges(
  prefix: ByteString,
  from: number,
  to: number | null,
): Promise<readonly Change[]> {
  const [first, second] = await Promise.all([readValues(prefix, from), readValues(prefix, to)]);
  return [...new Set([...first.keys(), ...second.keys()])]
    .sort()
    .map((name) => ({ name, before: first.get(name) ?? null, after: second.get(name) ?? null }))
    .filter(({ before, after }) => before !== after);
}

function ChangeRow({ name, before, after }: Change): JSX.Element {
  const isOpen = useSignal(false);
  const verb = before === null ? "created" : after === null ? "deleted" : "changed";
  return (
    <details
      onToggle={({ currentTarget }) => {
        isOpen.value = currentTarget.open;
      }}
    >
      <summary>
        {showBytes(name)} <span class="dim">{verb}</span>
      </summary>
      {isOpen.value ? <DiffView before={before ?? ""} after={after ?? ""} /> : null}
    </details>
  );
}

function describe(count: number): string {
  return (
    (count === 1 ? "1 key differs." : `${formatCount(count)} keys differ.`) +
    (count > SHOWN_MAX ? ` These are the first ${SHOWN_MAX}.` : "")
  );
}

export function PrefixChanges({ prefix, at }: { prefix: ByteString; at: number }): JSX.Element {
  const changes = useSignal<readonly Change[]>([]);
  /** The message about the comparison's result, or null while one is running. */
  const result = useSignal<string | null>("");
  const compare = async (form: HTMLFormElement): Promise<void> => {
    const to = new FormData(form).get("to");
    changes.value = [];
    result.value = null;
    try {
      changes.value = await findChanges(prefix, at, to === "" ? null : Number(to));
      result.value = describe(changes.value.length);
    } catch (error) {
      result.value = messageOf(error);
    }
  };
  return (
    <section class="prefix-changes" aria-label="Changes">
      <h2>Compare revision {formatCount(at)}</h2>
      <form
        class="past-form"
        onSubmit={(event) => {
          event.preventDefault();
          void compare(event.currentTarget);
        }}
      >
        <label for="compare-to">With revision</label>
        <input id="compare-to" name="to" class="field" type="number" min={at} placeholder="now" />
        <button type="submit" class="btn" disabled={result.value === null}>
          Compare
        </button>
      </form>
      <p class="note" aria-live="polite">
        {result.value ?? "Comparing…"}
      </p>
      {changes.value.slice(0, SHOWN_MAX).map((change) => (
        <ChangeRow key={change.name} {...change} />
      ))}
    </section>
  );
}
