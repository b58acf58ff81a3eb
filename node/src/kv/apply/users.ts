/**
 * Stores the users and roles. They're one encrypted document, so that a disk or a backup reveals no
 * password hash. A proposer edits the document, and the change applies only if it read the latest.
 */
import { isSealedForNow } from "../reencryption.ts";
import type { Command, CommandResult } from "../types.ts";
import { type EffectSink, failed, type StateView } from "./state.ts";

/** The key that the encrypted users are bound to. No data key is empty. */
export const USERS_SEALING_NAME: Uint8Array = new Uint8Array(0);

export function applySetUsers(
  view: StateView,
  sink: EffectSink,
  { version, sealed }: Extract<Command, { readonly type: "setUsers" }>,
): CommandResult {
  const { settings, revision } = view;
  if (version !== (settings.usersVersion ?? 0)) return failed(view, "CONFLICT");
  if (!isSealedForNow(settings, sealed)) return failed(view, "SEALING_KEY_REPLACED");
  sink.storeUsers(sealed);
  sink.changeSettings({ ...settings, usersVersion: version + 1 });
  return { type: "settings", revision };
}
