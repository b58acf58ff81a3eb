/**
 * The prefix that `kv shell` puts before the keys of each command after `cd app/`. Names of locks,
 * members and files aren't keys. Pure.
 */
import type { Command } from "commander";
import { hasPrefixOption, normalizePrefix } from "../prefix-argument.ts";

/** The prefix after `cd`. There needn't be a key that begins with it. */
export function changePrefix(from: string, to = "/"): string {
  if (to === "/") return "";
  let prefix = from;
  let rest = to;
  for (; /^\.\.(\/|$)/u.test(rest); rest = rest.slice(3)) prefix = prefix.replace(/[^/]*.$/su, "");
  // The last slash may be left out. Who separates the parts of keys with ":" types it.
  return prefix + rest + (/([^\W_]|[^ -~])$/u.test(rest) ? "/" : "");
}

/** The end of all keys that begin with a prefix, whose last character is in ASCII. */
function endOf(prefix: string): string {
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}

interface RangeFlags {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly all?: boolean;
}

/** Changes the words and flags of a command as if they had been typed with whole keys. */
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

/** A command that reads without a range then reads all keys below the prefix. */
function addToRange(command: Command, current: string): void {
  const { prefix, start, end, all } = command.opts<RangeFlags>();
  const isDeletion = command.options.some(({ long }) => long === "--all");
  for (const [name, key] of Object.entries({ prefix, start, end })) {
    // Except in `get`, an empty one is a mistake, which the command reports.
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
