/**
 * Leads through a change: a form, the plan, its progress, and the result. Nothing is written before
 * the plan is confirmed, and a change that stops early shows how far it got.
 */
import { UnknownOutcomeError } from "@kvcluster/client/browser";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../api/error-message.ts";
import { Dialog } from "./dialog.tsx";
import { Field } from "./field.tsx";

export interface Run {
  /** Aborted when the user stops the work or leaves the page. */
  readonly signal: AbortSignal;
  readonly report: (progress: string) => void;
}

export interface Plan {
  /** What will change. Without steps, there is nothing to confirm. */
  readonly steps: readonly string[];
  readonly notes?: readonly string[];
  readonly warnings?: readonly string[];
  /** The label of the confirm button. */
  readonly confirm: string;
  readonly isDangerous: boolean;
  /** A name that the user must type to confirm. */
  readonly mustType?: string;
  /** Returns the result to show, or null to close the dialog. */
  readonly apply: (run: Run) => Promise<JSX.Element | null>;
}

type Stage =
  | { readonly type: "form" | "planning" | "applying" | "stopping" }
  | { readonly type: "plan"; readonly plan: Plan }
  | { readonly type: "done"; readonly result: JSX.Element }
  | { readonly type: "failed"; readonly why: string };

interface PlanDialogProps {
  readonly title: string;
  /** The form. Without one, the dialog starts with the plan. */
  readonly children?: ComponentChildren;
  readonly makePlan: (run: Run) => Promise<Plan>;
  readonly onClose: () => void;
}

/** Returns a plan's sentence if it applies. */
export function when(applies: boolean, sentence: string): readonly string[] {
  return applies ? [sentence] : [];
}

/** Makes a plan that is made again when it's confirmed, and is applied only if it's the same. */
export async function rechecked(makePlan: () => Promise<Plan>): Promise<Plan> {
  const plan = await makePlan();
  const textOf = ({ steps, warnings }: Plan): string => JSON.stringify([steps, warnings]);
  const apply: Plan["apply"] = async (run) => {
    const current = await makePlan();
    run.signal.throwIfAborted();
    if (textOf(current) === textOf(plan)) return await current.apply(run);
    throw new Error("The plan is out of date because of another change. Nothing was changed.");
  };
  return { ...plan, apply };
}

interface ReviewProps extends Pick<PlanDialogProps, "title" | "onClose"> {
  readonly plan: Plan;
  readonly dismiss: string;
  readonly onConfirm: () => Promise<void>;
}

function Review({ plan, ...dialog }: ReviewProps): JSX.Element {
  const { steps, notes = [], warnings = [], mustType = "" } = plan;
  const [typed, setTyped] = useState("");
  return (
    <Dialog
      {...dialog}
      staysOpen
      confirm={steps.length === 0 ? undefined : plan.confirm}
      isDangerous={plan.isDangerous}
      isReady={typed === mustType}
    >
      <ul class="plan" aria-label="Plan">
        {steps.map((step) => (
          <li key={step}>{step}</li>
        ))}
        {steps.length === 0 ? <li>There is nothing to change.</li> : null}
      </ul>
      {notes.map((text) => (
        <p key={text}>{text}</p>
      ))}
      {warnings.map((text) => (
        <p key={text} class="warn">
          {text}
        </p>
      ))}
      {mustType === "" ? null : (
        <Field label={`Type ${mustType} to confirm`} value={typed} onChange={setTyped} />
      )}
    </Dialog>
  );
}

function useStages({ children, makePlan, onClose }: PlanDialogProps) {
  const hasForm = children !== undefined;
  const [stage, setStage] = useState<Stage>({ type: hasForm ? "form" : "planning" });
  const [progress, report] = useState("");
  const running = useRef(new AbortController());
  const opener = useRef(document.activeElement);
  const work = async (type: "planning" | "applying", task: (run: Run) => Promise<void>) => {
    running.current = new AbortController();
    report("");
    setStage({ type });
    await task({ signal: running.current.signal, report }).catch((error: unknown) => {
      const doubt =
        error instanceof UnknownOutcomeError ? ". The last request may have succeeded." : "";
      setStage({ type: "failed", why: messageOf(error) + doubt });
    });
  };
  const review = () =>
    work("planning", async (run) => setStage({ type: "plan", plan: await makePlan(run) }));
  const apply = (plan: Plan) =>
    work("applying", async (run) => {
      const result = await plan.apply(run);
      if (result === null) onClose();
      else setStage({ type: "done", result });
    });
  const stop = (): void => {
    running.current.abort(new Error("You stopped it before it was complete."));
    setStage({ type: "stopping" });
  };
  useEffect(() => {
    if (!hasForm) void review();
    return () => {
      running.current.abort();
      setTimeout(() => opener.current instanceof HTMLElement && opener.current.focus());
    };
  }, []);
  const back = hasForm
    ? { dismiss: "Back", onClose: () => setStage({ type: "form" }) }
    : { dismiss: "Cancel" };
  return { stage, progress, review, apply, stop, back };
}

function StageDialog(props: PlanDialogProps & ReturnType<typeof useStages>): JSX.Element {
  const { stage, progress, review, apply, stop, back } = props;
  const dialog = { title: props.title, staysOpen: true, onClose: props.onClose };
  const status = <p role="status">{progress || "Working…"}</p>;
  switch (stage.type) {
    case "form":
      return (
        <Dialog {...dialog} confirm="Show plan" onConfirm={review}>
          {props.children}
        </Dialog>
      );
    case "planning":
    case "stopping":
      return <Dialog {...dialog}>{status}</Dialog>;
    case "plan":
      return <Review {...dialog} {...back} plan={stage.plan} onConfirm={() => apply(stage.plan)} />;
    case "applying":
      return (
        <Dialog {...dialog} dismiss="Stop" onClose={stop}>
          {status}
        </Dialog>
      );
    case "done":
      return <Dialog {...dialog}>{stage.result}</Dialog>;
    case "failed":
      return (
        <Dialog {...dialog} {...back} confirm="Plan again" onConfirm={review}>
          <p class="bad" role="alert">
            {stage.why}
          </p>
          <p>{progress}</p>
        </Dialog>
      );
  }
}

export function PlanDialog(props: PlanDialogProps): JSX.Element {
  const stages = useStages(props);
  // Each stage is a dialog of its own, so that a repeated Enter can't confirm the plan.
  return <StageDialog key={stages.stage.type} {...props} {...stages} />;
}
