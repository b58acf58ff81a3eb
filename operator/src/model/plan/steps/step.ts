/** The signature and the result of a planner step. */
import type { Action, EventIntent } from "../action.ts";
import type { Facts } from "../facts/facts.ts";
import { type EventReason, eventReasons, type ProgressingReason } from "../status/reasons.ts";

export type StepResult =
  /** This planner step has actions to run. Lower-priority steps wait for the next reconcile. */
  | {
      readonly type: "act";
      readonly reason: ProgressingReason;
      readonly message: string;
      readonly actions: readonly Action[];
      readonly events: readonly EventIntent[];
    }
  /** This planner step has to wait, but the steps after it may still act. */
  | { readonly type: "wait"; readonly reason: ProgressingReason; readonly message: string }
  /** The planner step is blocked until a user intervenes or the cluster's state changes. */
  | {
      readonly type: "blocked";
      readonly reason: ProgressingReason;
      readonly message: string;
      /** Reason of the Event that is recorded when the step becomes blocked. */
      readonly event: EventReason;
    };

/** A planner step: a pure function of the facts. It returns null if it has nothing to do. */
export type Step = (facts: Facts) => StepResult | null;

export function event(reason: EventReason, note: string): EventIntent {
  return {
    type: eventReasons[reason],
    reason,
    note,
  };
}
