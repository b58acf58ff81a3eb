/** Displays a value. Loads the decoder for Kubernetes' objects only when it meets one. */
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { lazy } from "../../../components/lazy.tsx";
import type { ByteString } from "../byte-string.ts";
import { BytesView } from "./bytes-view.tsx";
import { isStoredObject } from "./value-format.ts";

const ObjectView = lazy(() => import("./object-view.tsx").then((module) => module.ObjectView));

export function ValueView({ value }: { value: ByteString }): JSX.Element {
  const isObject = useMemo(() => isStoredObject(value), [value]);
  return isObject ? <ObjectView value={value} /> : <BytesView value={value} />;
}
