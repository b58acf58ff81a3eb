/** Shows the differences between two versions of a value. */
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { lazy } from "../../../components/lazy.tsx";
import type { ByteString } from "../byte-string.ts";
import { DiffLines } from "./diff-lines.tsx";
import { diffLines } from "./difference.ts";
import { isStoredObject } from "./value-format.ts";

const ObjectDiff = lazy(() => import("./object-view.tsx").then((module) => module.ObjectDiff));

export interface DiffViewProps {
  readonly before: ByteString;
  readonly after: ByteString;
}

export function BytesDiff({ before, after }: DiffViewProps): JSX.Element {
  return <DiffLines lines={useMemo(() => diffLines(before, after), [before, after])} />;
}

export function DiffView(props: DiffViewProps): JSX.Element {
  const { before, after } = props;
  const isObject = useMemo(() => [before, after].some(isStoredObject), [before, after]);
  return isObject ? <ObjectDiff {...props} /> : <BytesDiff {...props} />;
}
