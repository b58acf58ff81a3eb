/**
 * Asks before something happens that can't be taken back at once. The browser's own dialog keeps
 * the focus inside, closes with Escape and gives the focus back.
 */
import { useSignal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useId, useRef } from "preact/hooks";
import { messageOf } from "../api/error-message.ts";

export interface DialogProps {
  readonly title: string;
  /** What will happen, and to whom. */
  readonly children: ComponentChildren;
  /** The button that does it, named after what it does: `Remove node-3`. Left out: none. */
  readonly confirm?: string;
  /** It destroys something. */
  readonly isDangerous?: boolean;
  /** False while something that it needs isn't filled in. */
  readonly isReady?: boolean;
  /**
   * The dialog closes when it has succeeded; else it shows why not.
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
  useEffect(() => dialog.current?.showModal(), []);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (isBusy.value || !isReady) return;
    isBusy.value = true;
    problem.value = null;
    try {
      await props.onConfirm?.(() => dialog.current?.open === true);
      dialog.current?.close();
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
            {confirm === undefined ? "Close" : "Cancel"}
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
