/** What the dialogs for users, roles and tenants have in common. */
import type { RoleInfo, UserInfo } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { fetchJson } from "../../api/request.ts";
import { when } from "../../components/plan-dialog.tsx";

export interface Closable {
  readonly onClose: () => void;
}

/** Opens a dialog. The page holds it, so that it outlasts the row that it deletes. */
export type Open = (dialog: (props: Closable) => JSX.Element) => void;

export interface SectionProps {
  readonly open: Open;
  /** Counts the closed dialogs. A section reloads its list after each. */
  readonly round: number;
}

interface ActionsProps {
  /** The name of the row, for screen readers. */
  readonly of?: string;
  readonly open: Open;
  /** The dialog of each button, or false to leave the button out. */
  readonly dialogs: Readonly<Record<string, Parameters<Open>[0] | false>>;
}

export function Actions({ of = "", open, dialogs }: ActionsProps): JSX.Element {
  return (
    <span class="changes">
      {Object.entries(dialogs).map(([label, dialog]) =>
        dialog === false ? null : (
          <button
            key={label}
            type="button"
            class="link"
            aria-label={`${label} ${of}`.trim()}
            onClick={() => open(dialog)}
          >
            {label}…
          </button>
        ),
      )}
    </span>
  );
}

/** Warns that the tool which manages a user or a role may undo a change. */
export function ownerWarning({ name, managedBy }: UserInfo | RoleInfo): readonly string[] {
  return when(
    managedBy !== undefined,
    managedBy === "kvcluster-operator"
      ? `The operator manages ${name}, and undoes all changes except to its roles. Edit spec.auth.users instead.`
      : `${managedBy} manages ${name}, and may undo this change.`,
  );
}

/** Fails if a user or a role is no longer the one that a form was filled from. */
export async function assertCurrent(path: string, shown: UserInfo | RoleInfo): Promise<void> {
  if (JSON.stringify(await fetchJson(path)) === JSON.stringify(shown)) return;
  throw new Error(`${shown.name} has changed meanwhile. Cancel, and edit its current version.`);
}

export function without(all: readonly string[], others: readonly string[]): readonly string[] {
  return all.filter((one) => !others.includes(one));
}
