/** The dialog that creates a key. It never overwrites an existing one. */
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Dialog } from "../../components/dialog.tsx";
import { type ByteString, fromText, showBytes, toText } from "./byte-string.ts";
import { goTo, mayWrite } from "./links.ts";
import { writeKey } from "./stored-key.ts";
import { directoryOf } from "./view.ts";

export interface NewKeyDialogProps {
  readonly prefix: ByteString;
  readonly onClose: () => void;
}

export function NewKeyDialog({ prefix, onClose }: NewKeyDialogProps): JSX.Element {
  const name = useSignal(toText(prefix) ?? "");
  const value = useSignal("");
  const field = useRef<HTMLInputElement>(null);
  // Focus the key field with the cursor at its end, overriding the dialog's default focus.
  useEffect(() => {
    field.current?.focus();
    field.current?.setSelectionRange(name.value.length, name.value.length);
  }, [name]);
  const key = fromText(name.value);
  const isAllowed = key === "" || mayWrite(key);
  return (
    <Dialog
      title="New key"
      confirm="Create"
      isReady={key !== "" && key !== prefix && isAllowed}
      onConfirm={async () => {
        const isDone = await writeKey(key, fromText(value.value), null);
        if (!isDone) throw new Error(`${showBytes(key)} exists already. Open it to change it.`);
        goTo({ prefix: directoryOf(key), key, at: null });
      }}
      onClose={onClose}
    >
      <label for="new-key">Key</label>
      <input
        ref={field}
        id="new-key"
        class="field mono"
        autocomplete="off"
        spellcheck={false}
        value={name.value}
        onInput={(event) => {
          name.value = event.currentTarget.value;
        }}
      />
      {isAllowed ? null : <p class="bad">Your token may not write this key.</p>}
      <label for="new-value">Value</label>
      <textarea
        id="new-value"
        class="field mono"
        rows={8}
        spellcheck={false}
        value={value.value}
        onInput={(event) => {
          value.value = event.currentTarget.value;
        }}
      />
    </Dialog>
  );
}
