/**
 * Why pods of a StatefulSet don't exist. Only its Events show that a quota, pod security or a limit
 * range rejects them. The reason is read when a pod is missing, and is used only in messages.
 */
import type { RejectedPod } from "../../model/index.ts";
import type { AbsenceMemory } from "../cache/missing-pods.ts";
import type { KubeConnection } from "../client/connection.ts";
import { at, type LiveObject, numberOf, textOf } from "../client/decode-json.ts";
import type { ObjectKey } from "../client/objects.ts";
import { MESSAGE_CHARACTERS_MAX, readEvents, timesOf } from "./events.ts";

export interface RejectionParts {
  readonly connection: KubeConnection;
  readonly absences: AbsenceMemory;
}

interface Seen {
  readonly statefulSet: LiveObject | null;
  readonly pods: readonly LiveObject[];
}

/** Returns the StatefulSet's pods that should exist but don't, with the reason if it's known. */
export async function readRejections(
  { connection, absences }: RejectionParts,
  cluster: ObjectKey,
  { statefulSet, pods }: Seen,
): Promise<readonly RejectedPod[]> {
  const missing = statefulSet === null ? [] : missingPods(statefulSet, pods);
  const since = absences.note(cluster, missing);
  if (statefulSet === null || missing.length === 0) return [];
  const events = await readEvents(connection, statefulSet);
  return [...since].map(
    ([name, seenSince]) => rejectionOf(name, events) ?? { name, why: null, since: seenSince },
  );
}

function missingPods(set: LiveObject, pods: readonly LiveObject[]): readonly string[] {
  const names = new Set(pods.map(({ metadata }) => metadata.name));
  const replicas = numberOf(at(set, "spec", "replicas")) ?? 1;
  const wanted = Array.from({ length: replicas }, (_, i) => `${set.metadata.name}-${i}`);
  return wanted.filter((pod) => !names.has(pod));
}

/** Matches notes like `create Pod store-0 in StatefulSet store failed error: …`, or a claim's. */
const REPORTED = / Pod (\S+) in StatefulSet \S+ (?:failed error: (.*)|successful)$/s;

/** Returns why a pod's creation was rejected. Null if unknown or the last attempt succeeded. */
function rejectionOf(pod: string, events: readonly LiveObject[]): RejectedPod | null {
  const attempts = events
    .flatMap((event) => {
      const [, name, error] = REPORTED.exec(textOf(event["note"]) ?? "") ?? [];
      const isCreation = /^(Failed|Successful)Create$/.test(textOf(event["reason"]) ?? "");
      return isCreation && name === pod ? [{ error: error ?? null, ...timesOf(event) }] : [];
    })
    .sort((a, b) => a.last - b.last);
  const last = attempts.at(-1);
  if (last === undefined || last.error === null) return null;
  const success = attempts.findLast(({ error }) => error === null);
  const since = attempts.slice(success === undefined ? 0 : attempts.indexOf(success) + 1);
  return {
    name: pod,
    why: last.error.slice(0, MESSAGE_CHARACTERS_MAX),
    since: Math.max(success?.last ?? 0, Math.min(...since.map(({ first }) => first))),
  };
}
