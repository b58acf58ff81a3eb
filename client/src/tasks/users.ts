/** Conventions for the users that `kv` and the console create. */

/** A valid password: one line of at least 8 characters (NIST SP 800-63B) that fits a login. */
export const CHOSEN_PASSWORD_PATTERN: RegExp = /^.{8,256}$/u;

/** Returns the name of the role that is created and deleted with a user. */
export function ownRole(user: string): string {
  return `user:${user}`;
}
