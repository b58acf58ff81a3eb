/** Shows the lines of a diff, or why there are none. */
import type { JSX } from "preact";
import { type CodeLine, CodeView } from "../../../components/code-view.tsx";

export function DiffLines({ lines }: { lines: readonly CodeLine[] | null }): JSX.Element {
  if (lines === null) return <p class="note">These versions have too little in common.</p>;
  if (lines.length === 0) return <p class="note">These versions are the same.</p>;
  return <CodeView label="Difference" lines={lines} />;
}
