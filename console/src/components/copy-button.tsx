/** A button that copies a text to the clipboard and confirms it. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { Icon } from "./icon.tsx";

const THANKS_MS = 2_000;

export function CopyButton(props: { text: string; children: ComponentChildren }): JSX.Element {
  const [isCopied, setCopied] = useState(false);
  // Show the text without a button outside a secure context, where the clipboard is blocked.
  if (!isSecureContext) return <code>{props.text}</code>;
  const copy = async (): Promise<void> => {
    await navigator.clipboard.writeText(props.text);
    setCopied(true);
    setTimeout(() => setCopied(false), THANKS_MS);
  };
  return (
    <button type="button" class="btn" title={props.text} onClick={() => void copy()}>
      <Icon name={isCopied ? "ok" : "copy"} />
      <span aria-live="polite">{isCopied ? "Copied" : props.children}</span>
    </button>
  );
}
