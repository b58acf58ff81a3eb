/** Prints the differences between two texts. Loads the diff library on first use. */
import type { Session } from "../session.ts";
import { escapeControls } from "./yaml.ts";

/**
 * Prints a diff of two values.
 * @param after null if the key was deleted or isn't text
 */
export async function printDiff(
  session: Session,
  before: string,
  after: string | null,
): Promise<void> {
  const { diffLines, withContext } = await import("./line-diff.ts");
  for (const line of withContext(diffLines(before, after ?? ""))) {
    // A value must not send commands to the terminal.
    const text = escapeControls(line?.text ?? "");
    if (line === null) await session.printLine(session.paint("dim", "…"));
    else if (line.type === "same") await session.printLine(`  ${text}`);
    else if (line.type === "added") await session.printLine(session.paint("green", `+ ${text}`));
    else await session.printLine(session.paint("red", `- ${text}`));
  }
}
