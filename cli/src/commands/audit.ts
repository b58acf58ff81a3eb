/** `kv audit verify`. */
import type { Command } from "commander";
import { actionOf } from "../session.ts";
import type { CliStreams } from "../streams.ts";

export function addAuditCommands(program: Command, streams: CliStreams): void {
  program
    .command("audit")
    .description("the log of what clients did")
    .command("verify <file>")
    .description(
      'check that no line is changed, missing or moved, also in the full files beside it; "-": ' +
        "lines from standard input",
    )
    .action(
      actionOf(streams, async (session, words: readonly string[]) => {
        // The protocol takes longer to load than `kv --help` takes to run.
        const { verifyAuditLog } = await import("./audit-files.ts");
        await verifyAuditLog(session, words);
      }),
    );
}
