/** The ways to name a prefix: `--prefix app/`, etcdctl's `app/ --prefix`, and `kv list app/`. */
import type { Command } from "commander";
import { UsageError } from "./exit-codes.ts";

export const PREFIX_OPTION = [
  "--prefix [prefix]",
  "all keys that start with this, or with the argument",
] as const;

export function hasPrefixOption({ options }: Command): boolean {
  return options.some(({ flags }) => flags === PREFIX_OPTION[0]);
}

/**
 * Converts any form of a prefix argument to `--prefix app/`. Idempotent.
 * @throws UsageError
 */
export function normalizePrefix(command: Command): void {
  if (!hasPrefixOption(command)) return;
  const flag: unknown = command.getOptionValue("prefix");
  const [word] = command.args;
  if (word === undefined) {
    if (flag === true) throw new UsageError("--prefix needs a prefix, such as --prefix app/");
    return;
  }
  if (typeof flag === "string") throw new UsageError("give either a key or one prefix");
  if (flag === true || command.registeredArguments.at(-1)?.name() === "prefix") {
    command.setOptionValue("prefix", command.args.shift());
  }
}
