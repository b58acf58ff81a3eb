/** Decides whether a key press in the web console is a keyboard shortcut. */

/** Letters are shortcuts unless the user is typing in a field. */
export function isShortcut(event: KeyboardEvent, key: string): boolean {
  return (
    event.key.toLowerCase() === key &&
    !(event.ctrlKey || event.metaKey || event.altKey || isWriting(event.target))
  );
}

function isWriting(target: EventTarget | null): boolean {
  return (
    target instanceof HTMLElement &&
    (target.isContentEditable || target.closest("input, textarea, select, .editor") !== null)
  );
}
