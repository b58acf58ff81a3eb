/**
 * Parses a page of docs/operations into the actions that test it: its code blocks, and the markers
 * (`<!-- test: … -->`) between them. README.md in this directory describes the markers.
 */
import { spawnSync } from "node:child_process";

/** What exists before the page's first action. */
export type Start = "store" | "operator" | "nothing";

export interface ShellBlock {
  readonly type: "shell";
  readonly commands: readonly string[];
  /** A pattern that the block's output must match. */
  readonly expect: RegExp | null;
  /** The block's last command gets a Ctrl-C once its output matches this pattern. */
  readonly interrupt: RegExp | null;
  /** A line that is typed in reply to each command's question. */
  readonly input: string | null;
}

type ActionBody =
  | ShellBlock
  | { readonly type: "skip"; readonly reason: string }
  | { readonly type: "yaml"; readonly text: string }
  | { readonly type: "save"; readonly file: string; readonly text: string }
  | { readonly type: "step"; readonly name: string; readonly args: readonly string[] }
  | { readonly type: "outage" };

export type Action = ActionBody & {
  readonly line: number;
  /** The page variant that the action belongs to, or null if it belongs to all of them. */
  readonly variant: string | null;
};

export interface Page {
  readonly start: Start;
  readonly actions: readonly Action[];
  /** Parse errors, each as a line number and a message. A page with any can't be run. */
  readonly problems: readonly string[];
}

type Token = { readonly line: number } & (
  | { readonly type: "marker"; readonly verb: string; readonly argument: string }
  | { readonly type: "block"; readonly language: string; readonly text: string }
  | { readonly type: "prose" }
);

/** The test markers that modify the page's next action, keyed by their verb. */
type Modifiers = ReadonlyMap<string, string>;

const SHELL_MODIFIERS = ["only", "skip", "expect", "interrupt", "input"];
const MODIFIERS = [...SHELL_MODIFIERS, "save"];
const DATA_LANGUAGES = ["", "text", "json", "yaml"];
const LOOKS_LIKE_A_COMMAND = /^(\$ |(kubectl|helm|kv|npx|make|curl|etcdctl|export|sudo) )/m;
const REASON_WORDS_MIN = 4;

const TOKEN = new RegExp(
  [
    /^(?<indent> *)(?<fence>```+|~~~+)(?<language>.*)\n(?<text>[\s\S]*?)^ *\k<fence> *$/,
    /^ *<!-- *test:? *(?<verb>\S*) *(?<argument>.*?) *--> *$/,
    /^.*\S.*$/,
  ]
    .map(({ source }) => source)
    .join("|"),
  "gm",
);

function tokenize(markdown: string): readonly Token[] {
  return [...markdown.matchAll(TOKEN)].map(({ index, groups = {} }): Token => {
    const line = markdown.slice(0, index).split("\n").length;
    const { indent, language = "", text, verb, argument = "" } = groups;
    if (verb !== undefined) return { type: "marker", line, verb, argument };
    if (text === undefined) return { type: "prose", line };
    const unindented = text.replaceAll(new RegExp(`^${indent}`, "gm"), "");
    return { type: "block", line, language: language.trim(), text: unindented };
  });
}

/** Asks bash whether a command is complete. For an unfinished here-document, it only warns. */
function isComplete(text: string): boolean {
  if (text.endsWith("\\")) return false;
  const { status, stderr } = spawnSync("bash", ["-n", "-c", text]);
  return status === 0 && stderr.length === 0;
}

/** Splits a block, so that the exit code of each command can be checked. */
function splitCommands(text: string): readonly string[] {
  const commands: string[] = [];
  let pending: string[] = [];
  for (const line of text.trimEnd().split("\n")) {
    if (pending.length === 0 && /^\s*(#|$)/.test(line)) continue;
    pending.push(line);
    if (!isComplete(pending.join("\n"))) continue;
    commands.push(pending.join("\n"));
    pending = [];
  }
  if (pending.length > 0) throw new SyntaxError(`bash can't parse: ${pending[0]}`);
  return commands;
}

function allowOnly(modifiers: Modifiers, allowed: readonly string[]): void {
  const misplaced = [...modifiers.keys()].find((verb) => !allowed.includes(verb));
  if (misplaced === undefined) return;
  throw new SyntaxError(`the marker "${misplaced}" doesn't apply to what follows it`);
}

function parseShell(text: string, modifiers: Modifiers): ActionBody {
  allowOnly(modifiers, SHELL_MODIFIERS);
  const commands = splitCommands(text);
  const reason = modifiers.get("skip");
  if (reason !== undefined) {
    if (reason.split(" ").length >= REASON_WORDS_MIN) return { type: "skip", reason };
    throw new SyntaxError('the marker "skip" needs a sentence that says why the block cannot run');
  }
  const [expect = null, interrupt = null] = ["expect", "interrupt"].map((verb) => {
    const source = modifiers.get(verb);
    return source === undefined ? null : new RegExp(source, "m");
  });
  return { type: "shell", commands, expect, interrupt, input: modifiers.get("input") ?? null };
}

function parseData(text: string, language: string, modifiers: Modifiers): ActionBody | null {
  allowOnly(modifiers, ["only", "save"]);
  if (!DATA_LANGUAGES.includes(language) || LOOKS_LIKE_A_COMMAND.test(text)) {
    throw new SyntaxError("this block would not be run: use ```sh for commands");
  }
  const file = modifiers.get("save");
  if (file !== undefined) return { type: "save", file, text };
  return language === "yaml" ? { type: "yaml", text } : null;
}

/**
 * Parses a code block or a marker into an action.
 * @throws SyntaxError if it's malformed
 */
function parseAction(token: Token, modifiers: Modifiers): ActionBody | null {
  if (token.type === "prose") {
    allowOnly(modifiers, []);
    return null;
  }
  if (token.type === "block") {
    const { language, text } = token;
    if (language === "sh") return parseShell(text, modifiers);
    return parseData(text, language, modifiers);
  }
  allowOnly(modifiers, ["only"]);
  const [name = "", ...args] = token.argument.split(" ");
  if (token.verb === "step") return { type: "step", name, args };
  if (token.verb === "outage") return { type: "outage" };
  throw new SyntaxError(`unknown marker: ${token.verb} ${token.argument}`);
}

export function parsePage(markdown: string): Page {
  let start: Start = "store";
  const actions: Action[] = [];
  const problems: string[] = [];
  const modifiers = new Map<string, string>();
  const end: Token = { type: "prose", line: markdown.split("\n").length };
  for (const token of [...tokenize(markdown), end]) {
    const { verb, argument } = token.type === "marker" ? token : { verb: "", argument: "" };
    if (verb === "start" && (argument === "operator" || argument === "nothing")) {
      start = argument;
    } else if (MODIFIERS.includes(verb)) {
      modifiers.set(verb, argument);
    } else {
      try {
        const body = parseAction(token, modifiers);
        const variant = modifiers.get("only") ?? null;
        if (body !== null) actions.push({ ...body, line: token.line, variant });
      } catch (error) {
        if (!(error instanceof SyntaxError)) throw error;
        problems.push(`${token.line} ${error.message}`);
      }
      modifiers.clear();
    }
  }
  return { start, actions, problems };
}

/** Returns the actions of each variant of a page, by name. A page without variants has one, "". */
export function variantsOf({ actions }: Page): ReadonlyMap<string, readonly Action[]> {
  const names = new Set(actions.flatMap(({ variant }) => variant ?? []));
  if (names.size === 0) return new Map([["", actions]]);
  const select = (name: string): readonly Action[] =>
    actions.filter(({ variant }) => variant === null || variant === name);
  return new Map([...names].map((name) => [name, select(name)]));
}

/**
 * Returns each alternative of the pattern that a command searches a node's metrics for, so that one
 * renamed metric among several is noticed. `grep -E 'a_(b|c)|d'` gives `a_b`, `a_c` and `d`.
 */
export function metricsSearchedBy(command: string): readonly string[] {
  const pattern = /\/metrics[\s\S]*?grep -E '([^']+)'/.exec(command)?.[1];
  return pattern === undefined ? [] : [...new Set(expand(pattern))];
}

function expand(pattern: string): readonly string[] {
  const [group, alternatives = ""] = /\(([^()]*)\)/.exec(pattern) ?? [];
  if (group === undefined) return pattern.split("|");
  return alternatives.split("|").flatMap((one) => expand(pattern.replace(group, one)));
}
