/** What a page found to be wrong, and what to do about it. */
import type { Operated } from "@kvcluster/client/browser";
import type { JSX } from "preact";
import { CopyButton } from "./copy-button.tsx";
import { Problem } from "./problem.tsx";
import type { Tone } from "./status-sentence.tsx";

export interface Finding {
  readonly tone: Exclude<Tone, "ok">;
  readonly title: string;
  readonly effect: string;
  readonly remedy: string;
  readonly steps: string;
  /** A command to copy. */
  readonly command: string;
}

export interface FindingsProps {
  readonly findings: readonly Finding[];
  /** null: no operator runs the cluster, so kubectl is of no use. */
  readonly operated: Operated | null;
}

function copyButtonOf(command: string, operated: Operated | null): JSX.Element | undefined {
  const [program] = command.split(" ");
  if (program !== "kubectl") return <CopyButton text={command}>Copy {program} command</CopyButton>;
  if (operated === null) return undefined;
  return <CopyButton text={`${command} -n ${operated.namespace}`}>Copy kubectl command</CopyButton>;
}

export function Findings({ findings, operated }: FindingsProps): JSX.Element {
  return (
    <>
      {findings.map(({ tone, title, effect, remedy, steps, command }) => (
        <Problem
          key={title}
          tone={tone}
          title={title}
          remedy={{ title: remedy, text: steps }}
          actions={copyButtonOf(command, operated)}
        >
          {effect}
        </Problem>
      ))}
    </>
  );
}
