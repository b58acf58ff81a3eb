/** Derives completions for a command line from the command definitions. Pure. */
import type { Command, Option } from "commander";

/** The kinds of completion that must be looked up in the cluster or the configuration. */
export type Wanted = "key" | "prefix" | "member" | "context" | "file" | "nothing";

export interface Completion {
  /** The possible next words, each with its description. */
  readonly words: readonly (readonly [word: string, meaning: string])[];
  readonly wanted: Wanted;
  /** The flags typed so far, which select the cluster whose keys are completed. */
  readonly flags: Readonly<Record<string, string>>;
}

const wantedByArgument: Readonly<Record<string, Wanted>> = {
  key: "key",
  prefix: "prefix",
  "new-prefix": "prefix",
  "id-or-name": "member",
  file: "file",
};

function findOption(command: Command | null, word: string): Option | null {
  if (command === null) return null;
  const option = command.options.find(({ long, short }) => long === word || short === word);
  return option ?? findOption(command.parent, word);
}

function optionsOf(command: Command | null): readonly Option[] {
  if (command === null) return [];
  return [...command.options.filter(({ hidden }) => !hidden), ...optionsOf(command.parent)];
}

function wantedByOption(option: Option): Wanted {
  const name = option.long ?? "";
  if (["--prefix", "--start", "--end"].includes(name)) return "key";
  if (name === "--context") return "context";
  return name.endsWith("-file") ? "file" : "nothing";
}

interface Position {
  readonly command: Command;
  readonly arguments: number;
  /** The option whose value comes next. */
  readonly option: Option | null;
  readonly flags: Readonly<Record<string, string>>;
}

function follow(position: Position, word: string): Position {
  const { command, option, flags } = position;
  if (option?.optional && word.startsWith("-")) return follow({ ...position, option: null }, word);
  if (option !== null) {
    return { ...position, option: null, flags: { ...flags, [option.attributeName()]: word } };
  }
  if (word.startsWith("-")) {
    const [name = "", value] = word.split("=", 2);
    const found = findOption(command, name);
    if (found === null || !(found.required || found.optional)) return position;
    const following = { ...position, option: found };
    return value === undefined ? following : follow(following, value);
  }
  const next = command.commands.find((one) => one.name() === word || one.aliases().includes(word));
  if (next !== undefined && position.arguments === 0) return { ...position, command: next };
  return { ...position, arguments: position.arguments + 1 };
}

/**
 * Completes a command line.
 * @param words the words after `kv`; the last may be partial
 */
export function complete(program: Command, words: readonly string[]): Completion {
  const typed = words.at(-1) ?? "";
  const start: Position = { command: program, arguments: 0, option: null, flags: {} };
  const { command, option, flags, arguments: position } = words.slice(0, -1).reduce(follow, start);
  const startingSoFar = (all: readonly (readonly [string, string])[]): Completion["words"] =>
    all.filter(([word]) => word.startsWith(typed));
  if (option !== null) {
    const choices = (option.argChoices ?? []).map((word) => [word, ""] as const);
    return { words: startingSoFar(choices), wanted: wantedByOption(option), flags };
  }
  if (typed.startsWith("-")) {
    const options = optionsOf(command).map(
      ({ long, description }) => [long ?? "", description] as const,
    );
    return { words: startingSoFar(options), wanted: "nothing", flags };
  }
  const commands = position > 0 ? [] : command.commands;
  const argument = command.registeredArguments[position];
  const choices = (argument?.argChoices ?? []).map((word) => [word, ""] as const);
  const isContext = command.parent?.name() === "context" && command.name() !== "add";
  return {
    words: startingSoFar([
      ...commands.map((one) => [one.name(), one.description()] as const),
      ...choices,
    ]),
    wanted: isContext ? "context" : (wantedByArgument[argument?.name() ?? ""] ?? "nothing"),
    flags,
  };
}
