/** Reads the backup tool's command line. */
import { type ParseArgsOptionsConfig, parseArgs } from "node:util";

export class UsageError extends Error {}

export const text = { type: "string" } as const;
export const flag = { type: "boolean" } as const;

export type FlagsOf<Options extends ParseArgsOptionsConfig> = ReturnType<
  typeof parseArgs<{ options: Options }>
>["values"];

/** Separates a command's flags from its other words, such as files and the node's settings. */
export function readFlags<Options extends ParseArgsOptionsConfig>(
  args: readonly string[],
  options: Options,
): { flags: FlagsOf<Options>; rest: readonly string[] } {
  const known: ParseArgsOptionsConfig = options;
  const { tokens } = parseArgs({ args, options: known, strict: false, tokens: true });
  const own = tokens.flatMap((token) => {
    if (token.kind !== "option" || !Object.hasOwn(options, token.name)) return [];
    return token.inlineValue === false ? [token.index, token.index + 1] : [token.index];
  });
  const { values } = parseArgs({ args: args.filter((_, at) => own.includes(at)), options });
  return { flags: values, rest: args.filter((_, at) => !own.includes(at)) };
}
