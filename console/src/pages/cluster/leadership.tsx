/** Shows which member led when. Elections are rare, and each one briefly blocks writes. */
import type { JSX } from "preact";
import { clock } from "../../components/countdown.tsx";
import { formatDuration, formatTime } from "../../components/formats.ts";
import { beginOf, type Histories, type Tenure } from "./history.ts";
import type { HistoryRange } from "./use-history.ts";

export interface LeadershipProps {
  readonly names: readonly string[];
  readonly histories: Histories;
  readonly tenures: readonly Tenure[];
  readonly range: HistoryRange;
}

const MARKS = 4;

function momentLabels(fromMs: number, lengthMs: number): readonly string[] {
  const day = 86_400_000;
  return Array.from({ length: MARKS }, (_, i) => {
    const at = new Date(fromMs + (i * lengthMs) / MARKS);
    return lengthMs > 2 * day
      ? at.toLocaleDateString("en-GB", { day: "numeric", month: "short" })
      : formatTime(at.getTime()).slice(0, 5);
  });
}

export function Leadership({ names, histories, tenures, range }: LeadershipProps): JSX.Element {
  const nowMs = clock.value;
  const fromMs = beginOf(histories, range, nowMs);
  const lengthMs = nowMs - fromMs;
  const shown = tenures.filter(({ toMs }) => toMs > fromMs);
  const changes = Math.max(0, shown.length - 1);
  const percent = (ms: number): string => `${(100 * ms) / lengthMs}%`;
  return (
    <section class="leaders">
      <div class="head">
        <h2>Leadership</h2>
        <span class="dim">
          {changes === 0 ? "no change" : changes === 1 ? "1 change" : `${changes} changes`}
        </span>
      </div>
      <div class="lanes">
        {names.map((name) => (
          <>
            <span class="who">{name}</span>
            <div class="lane">
              {shown
                .filter(({ leader }) => leader === name)
                .map((tenure) => {
                  const begin = Math.max(tenure.fromMs, fromMs);
                  const length = formatDuration(tenure.toMs - tenure.fromMs);
                  const text = `Term ${tenure.term}, ${length}`;
                  return (
                    <span
                      key={tenure.term}
                      class={tenure === tenures.at(-1) ? "now" : ""}
                      title={`${text}, since ${formatTime(tenure.fromMs)}`}
                      style={{ left: percent(begin - fromMs), width: percent(tenure.toMs - begin) }}
                    >
                      {text}
                    </span>
                  );
                })}
            </div>
          </>
        ))}
        <p class="xaxis">
          {momentLabels(fromMs, lengthMs).map((text, i) => (
            <span key={`${i} ${text}`}>{text}</span>
          ))}
          <span>now</span>
        </p>
      </div>
    </section>
  );
}
