/** Inputs with their labels. */
import type { JSX } from "preact";

interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly isSecret?: boolean;
  readonly onChange: (value: string) => void;
}

export function Field({ label, value, isSecret, onChange }: FieldProps): JSX.Element {
  return (
    <label>
      {label}
      <input
        class="field"
        {...(isSecret ? { type: "password" } : { type: "text" })}
        autocomplete={isSecret ? "new-password" : "off"}
        spellcheck={false}
        value={value}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
    </label>
  );
}

interface ChoiceProps<Value> {
  readonly label: string;
  readonly value: Value;
  readonly options: readonly (readonly [value: Value, text: string])[];
  readonly onChange: (value: Value) => void;
}

export function Choice<Value>({
  label,
  value,
  options,
  onChange,
}: ChoiceProps<Value>): JSX.Element {
  return (
    <label>
      {label}
      <select
        class="field"
        onChange={(event) => onChange(options[event.currentTarget.selectedIndex]?.[0] ?? value)}
      >
        {options.map(([one, text]) => (
          <option key={text} selected={one === value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}
