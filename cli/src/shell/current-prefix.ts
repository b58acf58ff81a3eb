/**
 * The prefix that `kv shell` puts before the keys of each command after `cd app/`. Names of locks,
 * members and files aren't keys. Pure.
 */
import type { Command } from "commander";
import { hasPrefixOption, normalizePrefix } from "../prefix-argument.ts";

/** Returns the current prefix after `cd`. No key needs to exist under it. */
export function changePrefix(from: string, to = "/"): string {
  if (to === "/") return "";
  let prefix = from;
  let rest = to;
  for (; /^\.\.(\/|$)/u.test(rest); rest = rest.slice(3)) prefix = prefix.replace(/[^/]*.$/su, "");
  // Appends a slash unless the prefix already ends with a separator, such as ":".
  return prefix + rest + (/([^\W_]|[^ -~])$/u.test(rest) ? "/" : "");
}

/** Returns the exclusive end of a prefix's range. Its last character must be ASCII. */
function endOf(prefix: string): string {
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}

interface RangeFlags {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly all?: boolean;
}

/** Prepends the shell's current prefix to the keys in a command's arguments and flags. */
export function addPrefix(command: Command, current: string): void {
  if (current === "") return;
  normalizePrefix(command);
  const hasRange = hasPrefixOption(command);
  const names = command.registeredArguments.map((argument) => argument.name());
  const [keyAt, prefixAt] = [names.indexOf("key"), names.indexOf("prefix")];
  if (prefixAt !== -1 && !hasRange)
    command.args[prefixAt] = current + (command.args[prefixAt] ?? "");
  const key = command.args[keyAt];
  if (key !== undefined) command.args[keyAt] = current + key;
  if (hasRange && key === undefined) addToRange(command, current);
}

/** Prepends the prefix to a range. A read without a range gets all keys below the prefix. */
function addToRange(command: Command, current: string): void {
  const { prefix, start, end, all } = command.opts<RangeFlags>();
  const isDeletion = command.options.some(({ long }) => long === "--all");
  for (const [name, key] of Object.entries({ prefix, start, end })) {
    // Prepend the `cd` prefix to range flags. Except in `get`, leave empty ones to be rejected.
    if (key !== undefined && (key !== "" || command.name() === "get"))
      command.setOptionValue(name, current + key);
  }
  if (prefix === undefined && start === undefined && end === undefined) {
    if (isDeletion && all !== true) return;
    command.setOptionValue("prefix", current);
    command.setOptionValue("all", undefined);
  } else if (prefix === undefined && !isDeletion) {
    if (start === undefined) command.setOptionValue("start", current);
    if (end === undefined) command.setOptionValue("end", endOf(current));
  }
}
