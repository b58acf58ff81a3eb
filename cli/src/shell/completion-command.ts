/** `kv completion SHELL`, and the hidden command that its script runs at each press of Tab. */

import type { KVStoreClient } from "@kvcluster/client";
import { textOf } from "@kvcluster/client/internal";
import { Argument, type Command } from "commander";
import { LOCAL_CONTEXT, readContexts } from "../contexts.ts";
import { actionOf, Session } from "../session.ts";
import type { GlobalFlags } from "../settings.ts";
import { type CliStreams, write } from "../streams.ts";
import { type Completion, complete, type Wanted } from "./completion.ts";

/** The hidden command that completion scripts call, followed by the line to complete. */
export const COMPLETION_REQUEST = "__complete";

const bash = `_kv_complete() {
  local line=\${COMP_LINE:0:COMP_POINT} part=\${COMP_WORDS[COMP_CWORD]} words typed reply
  read -ra words <<< "$line"
  [[ $line == *[[:space:]] ]] && words+=("")
  # Bash also splits at ":" and "=", and replaces only what is behind them.
  [[ $part == [:=] ]] && part=
  typed=\${words[\${#words[@]}-1]}
  COMPREPLY=()
  while IFS=$'\\t' read -r reply _; do
    if [[ $reply == :files ]]; then compopt -o default; return; fi
    [[ $reply == */ ]] && compopt -o nospace
    COMPREPLY+=("\${reply#"\${typed%"$part"}"}")
  done < <(kv ${COMPLETION_REQUEST} "\${words[@]:1}" 2>/dev/null)
}
complete -F _kv_complete kv`;

const zsh = `#compdef kv
_kv() {
  local line word
  local -a open closed
  for line in "\${(@f)$(kv ${COMPLETION_REQUEST} "\${(@)words[2,CURRENT]}" 2>/dev/null)}"; do
    word=\${line%%$'\\t'*}
    if [[ $word == :files ]]; then _files; return; fi
    if [[ $word == */ ]]; then open+=("$word")
    elif [[ -n $word ]]; then closed+=("\${word//:/\\\\:}:\${line#*$'\\t'}"); fi
  done
  (( $#open )) && compadd -S '' -- $open
  (( $#closed )) && _describe kv closed
}
if [[ $funcstack[1] == _kv ]]; then _kv "$@"; else compdef _kv kv; fi`;

const fish = `function __kv_complete
  set -l words (commandline -opc) (commandline -ct)
  set -l replies (kv ${COMPLETION_REQUEST} $words[2..] 2>/dev/null)
  if test "$replies[1]" = :files
    __fish_complete_path (commandline -ct)
  else
    printf '%s\\n' $replies
  end
end
complete -c kv -f -a '(__kv_complete)'`;

const scripts: Readonly<Record<string, string>> = { bash, zsh, fish };

/** Time limit for fetching completions from the cluster. */
const TIMEOUT_MS = 1_000;
const KEYS_MAX = 100;
/**
 * Matches the keys that are safe to offer as completions. The shell inserts them unquoted, so any
 * client that can write keys could otherwise inject a command, or a flag that sends the token to
 * another endpoint.
 */
const PLAIN = /^(?!-)[\p{L}\p{N}_.,:@%+=/-]+$/u;

/** Lists the keys and directories one level below a prefix. */
async function listKeys(client: KVStoreClient, prefix: string): Promise<string[]> {
  const pages = client.pages({
    ...{ prefix, delimiter: "/", limit: KEYS_MAX, keysOnly: true, timeoutMs: TIMEOUT_MS },
  });
  const keys: Uint8Array[] = [];
  for await (const page of pages)
    keys.push(...page.prefixes, ...page.entries.map((one) => one.key));
  return keys.flatMap((key) => textOf(key) ?? []);
}

async function find(session: Session, wanted: Wanted, typed: string): Promise<readonly string[]> {
  switch (wanted) {
    case "nothing":
      return [];
    case "file":
      return [":files"];
    case "context":
      return [LOCAL_CONTEXT, ...Object.keys(readContexts(session.streams.env).contexts)];
    case "key":
    case "prefix": {
      const { currentPrefix } = session;
      const keys = await session.withClient((client) => listKeys(client, currentPrefix + typed));
      return keys
        .filter((key) => wanted === "key" || key.endsWith("/"))
        .map((key) => key.slice(currentPrefix.length));
    }
    case "member": {
      const { members } = await session.withClient((client) =>
        client.cluster({ timeoutMs: TIMEOUT_MS }),
      );
      return members.map((member) => member.name);
    }
  }
}

export interface Completions {
  /** Completions from the command definitions, each with its description. */
  readonly known: Completion["words"];
  /** Matching keys, members or contexts. The single entry `:files` means file names. */
  readonly found: readonly string[];
}

/**
 * Returns completions. Never fails, as an error would appear in the middle of the user's input.
 * @param open creates the session for the flags on the line
 */
export async function findCompletions(
  program: Command,
  words: readonly string[],
  open: (flags: GlobalFlags) => Session,
): Promise<Completions> {
  const { words: known, wanted, flags } = complete(program, words);
  const typed = words.at(-1) ?? "";
  const found = await find(open(flags), wanted, typed).catch(() => []);
  const fitting = found.filter((word) => word.startsWith(typed) && PLAIN.test(word));
  return { known, found: wanted === "file" ? found : fitting };
}

export async function printCompletions(
  program: Command,
  words: readonly string[],
  streams: CliStreams,
): Promise<void> {
  const open = (flags: GlobalFlags): Session => new Session(streams, flags);
  const { known, found } = await findCompletions(program, words, open);
  const replies = [...known.map((pair) => pair.join("\t")), ...found];
  await write(streams.stdout, replies.map((reply) => `${reply}\n`).join(""));
}

export function addCompletionCommand(program: Command, streams: CliStreams): void {
  program
    .command("completion")
    .description("print a script that completes commands, keys and contexts at Tab")
    .addArgument(new Argument("<shell>", "bash, zsh or fish").choices(Object.keys(scripts)))
    .addHelpText(
      "after",
      `
Examples:
  source <(kv completion bash)                      for this shell; in ~/.bashrc for all
  source <(kv completion zsh)                       the same in ~/.zshrc, behind compinit
  kv completion fish > ~/.config/fish/completions/kv.fish`,
    )
    .action(
      actionOf(streams, async (session, [shell = ""]) => {
        await session.printLine(scripts[shell] ?? "");
      }),
    );
}
