/**
 * Shows Kubernetes' objects and their differences as YAML, with Secrets masked until the user asks.
 * It brings Kubernetes' schemas with it, so import it only on demand.
 */
import {
  changeOf,
  decodeStoredObject,
  describeObjectChange,
  isSecret,
  kubectlLayout,
  type StoredObject,
  type ViewOptions,
  viewOf,
} from "@kvcluster/protocol/kubernetes";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { stringify } from "yaml";
import { CodeView, toLines } from "../../../components/code-view.tsx";
import { type ByteString, showText, toBytes } from "../byte-string.ts";
import { BytesView, cutLines } from "./bytes-view.tsx";
import { DiffLines } from "./diff-lines.tsx";
import { diffLines, diffTexts } from "./difference.ts";

function useDecoded(value: ByteString): StoredObject | null {
  return useMemo(() => decodeStoredObject(toBytes(value)), [value]);
}

function toYaml(stored: StoredObject | null, options: ViewOptions): string {
  if (stored?.object == null) return "";
  const layout = { ...kubectlLayout, compat: "yaml-1.1", lineWidth: 0 } as const;
  return stringify(viewOf(stored.object, options), layout).slice(0, -1);
}

/** Returns the user's choices for these objects, and the checkboxes that change them. */
function useChoices(
  objects: readonly (StoredObject | null)[],
): ViewOptions & { readonly boxes: JSX.Element } {
  const [showSecrets, setSecrets] = useState(false);
  const [showManagedFields, setManagedFields] = useState(false);
  const decoded = objects.flatMap((stored) => stored?.object ?? []);
  const boxes = (
    <>
      {decoded.some(isSecret) ? (
        <Choice name="Secret values" isOn={showSecrets} onChange={setSecrets} />
      ) : null}
      {decoded.length > 0 ? (
        <Choice name="Managed fields" isOn={showManagedFields} onChange={setManagedFields} />
      ) : null}
    </>
  );
  return { showSecrets, showManagedFields, boxes };
}

function Choice(props: {
  name: string;
  isOn: boolean;
  onChange: (isOn: boolean) => void;
}): JSX.Element {
  return (
    <label>
      <input
        type="checkbox"
        checked={props.isOn}
        onChange={(event) => props.onChange(event.currentTarget.checked)}
      />
      {props.name}
    </label>
  );
}

function Notes({ notes }: { notes: readonly string[] }): JSX.Element | null {
  return notes.length === 0 ? null : <p class="note">{showText([...new Set(notes)].join(" "))}</p>;
}

export function ObjectView({ value }: { value: ByteString }): JSX.Element {
  const stored = useDecoded(value);
  const [isRaw, setRaw] = useState(false);
  const { boxes, ...options } = useChoices([stored]);
  const { text, isCut } = useMemo(
    () => cutLines(toYaml(stored, options)),
    [stored, options.showSecrets, options.showManagedFields],
  );
  if (stored === null) return <BytesView value={value} />;
  const cutNotes = isCut ? ["Long lines or the end are left out. kv get shows all of it."] : [];
  return (
    <div class="value">
      <div class="object-choices">
        {boxes}
        <Choice name="Stored bytes" isOn={isRaw} onChange={setRaw} />
      </div>
      {isRaw ? <BytesView value={value} /> : null}
      {isRaw || text === "" ? null : (
        <CodeView label="Value" lines={toLines(text)} language="yaml" />
      )}
      {isRaw ? null : <Notes notes={[...stored.notes, ...cutNotes]} />}
    </div>
  );
}

export function ObjectDiff({ before, after }: Record<"before" | "after", ByteString>): JSX.Element {
  const [old, now] = [useDecoded(before), useDecoded(after)];
  const { boxes, ...options } = useChoices([old, now]);
  const [previous, object] = [old?.object ?? null, now?.object ?? null];
  const lines = useMemo(() => {
    if (old === null && now === null) return diffLines(before, after);
    return diffTexts(toYaml(old, options), toYaml(now, { ...options, previous }));
  }, [before, after, options.showSecrets, options.showManagedFields]);
  const notes = [...(old?.notes ?? []), ...(now?.notes ?? [])];
  if (object && previous)
    notes.unshift(`Changed: ${describeObjectChange(changeOf(object, previous))}.`);
  if (lines?.length === 0 && before !== after)
    notes.push("The differences aren't in the shown fields.");
  return (
    <div>
      <div class="object-choices">{boxes}</div>
      {lines?.length === 0 && before !== after ? null : <DiffLines lines={lines} />}
      <Notes notes={notes} />
    </div>
  );
}
