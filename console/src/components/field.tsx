/** A single-line text input with its label. */
import type { JSX } from "preact";

interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
}

export function Field({ label, value, onChange }: FieldProps): JSX.Element {
  return (
    <label>
      {label}
      <input
        class="field"
        type="text"
        autocomplete="off"
        spellcheck={false}
        value={value}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
    </label>
  );
}
