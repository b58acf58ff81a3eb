/**
 * A confirmation dialog for actions that are hard to undo. It uses the native `<dialog>`, which
 * traps the focus, closes on Escape and then restores the focus.
 */
import { useSignal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { messageOf } from "../api/error-message.ts";

export interface DialogProps {
  readonly title: string;
  /** The dialog's body, which explains what will happen. */
  readonly children: ComponentChildren;
  /** The label of the confirm button, such as `Remove node-3`. If omitted, there is no button. */
  readonly confirm?: string | undefined;
  /** The label of the button that closes the dialog. */
  readonly dismiss?: string;
  /** Whether the action is destructive. */
  readonly isDangerous?: boolean;
  /** Whether the action can be confirmed. False while a required field is empty. */
  readonly isReady?: boolean;
  /** Keeps the dialog open after the action, because another one replaces it. */
  readonly staysOpen?: boolean;
  /**
   * Runs the action. The dialog closes if it succeeds, and otherwise shows the error.
   * @param isOpen false as soon as the user cancels; `onClose` is called a moment later
   */
  readonly onConfirm?: (isOpen: () => boolean) => Promise<void>;
  readonly onClose: () => void;
}

export function Dialog(props: DialogProps): JSX.Element {
  const { title, children, confirm, isDangerous = false, isReady = true, onClose } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const problem = useSignal<string | null>(null);
  const isBusy = useSignal(false);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (isBusy.value || !isReady) return;
    isBusy.value = true;
    problem.value = null;
    try {
      await props.onConfirm?.(() => dialog.current?.open === true);
      if (props.staysOpen !== true) dialog.current?.close();
    } catch (error) {
      problem.value = messageOf(error);
    } finally {
      isBusy.value = false;
    }
  };
  return (
    <dialog ref={dialog} class="dialog" aria-labelledby={titleId} onClose={onClose}>
      <form onSubmit={(event) => void submit(event)}>
        <h2 id={titleId}>{title}</h2>
        <div class="about">{children}</div>
        <p class="bad" role="alert">
          {problem}
        </p>
        <p class="act">
          <button type="button" class="btn" onClick={() => dialog.current?.close()}>
            {props.dismiss ?? (confirm === undefined ? "Close" : "Cancel")}
          </button>
          {confirm === undefined ? null : (
            <button
              type="submit"
              class={isDangerous ? "btn danger" : "btn primary"}
              disabled={!isReady || isBusy.value}
            >
              {isBusy.value ? "Working…" : confirm}
            </button>
          )}
        </p>
      </form>
    </dialog>
  );
}
