/**
 * Why a volume is smaller than its claim requests. Depending on the versions of Kubernetes and of
 * the driver, that is in the claim's conditions, in `allocatedResourceStatuses`, or only in Events.
 */
import { compareQuantities, type ObservedResize } from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { at, type LiveObject, recordsOf, textOf } from "../client/decode-json.ts";
import { MESSAGE_CHARACTERS_MAX, readEvents, timesOf } from "./events.ts";

const ERROR_CONDITIONS: readonly unknown[] = ["ControllerResizeError", "NodeResizeError"];
const FAILURE_EVENTS: readonly unknown[] = ["VolumeResizeFailed", "FileSystemResizeFailed"];
/** Events that end a stage of an expansion, so that earlier failures are obsolete. */
const SUCCESS_EVENTS: readonly unknown[] = [
  ...["VolumeResizeSuccessful", "FileSystemResizeRequired", "FileSystemResizeSuccessful"],
];

/** Returns what Kubernetes reports about a claim's unfinished expansion, or null if nothing. */
export async function readResize(
  connection: KubeConnection,
  claim: LiveObject,
): Promise<ObservedResize | null> {
  const requested = textOf(at(claim, "spec", "resources", "requests", "storage")) ?? "";
  const capacity = textOf(at(claim, "status", "capacity", "storage")) ?? requested;
  if ((compareQuantities(capacity, requested) ?? 0) >= 0) return null;
  const conditions = recordsOf(at(claim, "status", "conditions")).filter(
    ({ status }) => status === "True",
  );
  const stage = stageOf(
    claim,
    requested,
    conditions.map(({ type }) => type),
  );
  const failed = conditions.find(({ type }) => ERROR_CONDITIONS.includes(type));
  const error = textOf(failed?.["message"]) || lastFailure(await readEvents(connection, claim));
  if (error === null) return stage === null ? null : { stage };
  return { stage: stage ?? "volume", error: error.slice(0, MESSAGE_CHARACTERS_MAX) };
}

function stageOf(
  claim: LiveObject,
  requested: string,
  conditions: readonly unknown[],
): ObservedResize["stage"] | null {
  const state = textOf(at(claim, "status", "allocatedResourceStatuses", "storage")) ?? "";
  const tried = textOf(at(claim, "status", "allocatedResources", "storage")) ?? requested;
  // Before Kubernetes 1.31, the final states end in Failed. They only apply to the size tried.
  const isFinal = /(Infeasible|Failed)$/.test(state) && compareQuantities(tried, requested) === 0;
  if (isFinal) return "infeasible";
  if (state.startsWith("Node") || conditions.includes("FileSystemResizePending")) {
    return "fileSystem";
  }
  return state !== "" || conditions.includes("Resizing") ? "volume" : null;
}

/** Returns the note of the latest failure, unless a success has followed it. */
function lastFailure(events: readonly LiveObject[]): string | null {
  const latest = (reasons: readonly unknown[]): LiveObject | undefined =>
    events
      .filter((event) => reasons.includes(event["reason"]))
      .toSorted((a, b) => timesOf(a).last - timesOf(b).last)
      .at(-1);
  const [failure, success] = [latest(FAILURE_EVENTS), latest(SUCCESS_EVENTS)];
  if (failure === undefined) return null;
  const isObsolete = success !== undefined && timesOf(success).last >= timesOf(failure).last;
  return isObsolete ? null : textOf(failure["note"]);
}
