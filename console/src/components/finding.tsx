/** The findings of the health rules: what is wrong, what it means for clients, and what to do. */
import type { Finding } from "@kvcluster/client/health";
import type { JSX } from "preact";
import { CopyButton } from "./copy-button.tsx";
import { Icon } from "./icon.tsx";

function Problem({ finding }: { readonly finding: Finding }): JSX.Element {
  const { severity, message, impact, remedy, command } = finding;
  const tone = severity === "critical" ? "bad" : "warn";
  return (
    <section
      class={`problem ${tone}`}
      aria-label={`${tone === "bad" ? "Problem" : "Warning"}: ${message}`}
    >
      <Icon name={tone} tone={tone} />
      <div>
        <h2>{message}</h2>
        <p>{impact}</p>
      </div>
      <div class="fix">
        <h2>What to do</h2>
        <p>{remedy}</p>
        {command === undefined ? null : (
          <p class="act">
            <CopyButton text={command}>Copy {command.split(" ")[0]} command</CopyButton>
          </p>
        )}
      </div>
    </section>
  );
}

export function Findings({ findings }: { readonly findings: readonly Finding[] }): JSX.Element {
  return (
    <>
      {findings.map((finding) => (
        <Problem key={finding.message} finding={finding} />
      ))}
    </>
  );
}
