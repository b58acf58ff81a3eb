/** Reports how the restore of a backup goes. Its objects are made with the other children. */
import type { Step } from "./step.ts";

export const restore: Step = ({ restore: state }) => {
  if (state === null) return null;
  const { type, why: message } = state;
  if (type === "running" || type === "waiting")
    return { type: "wait", reason: "Restoring", message };
  return { type: "blocked", reason: "RestoreFailed", message, event: "RestoreFailed" };
};
