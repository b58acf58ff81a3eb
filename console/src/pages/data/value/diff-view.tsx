/** Shows the differences between two versions of a value. */
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { CodeView } from "../../../components/code-view.tsx";
import type { ByteString } from "../byte-string.ts";
import { diffLines } from "./difference.ts";

export interface DiffViewProps {
  readonly before: ByteString;
  readonly after: ByteString;
}

export function DiffView({ before, after }: DiffViewProps): JSX.Element {
  const lines = useMemo(() => diffLines(before, after), [before, after]);
  if (lines === null) return <p class="note">These versions have too little in common.</p>;
  if (lines.length === 0) return <p class="note">These versions are the same.</p>;
  return <CodeView label="Difference" lines={lines} />;
}
