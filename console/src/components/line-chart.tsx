/**
 * A line chart over time. All charts of a page share one crosshair, and the legend shows the values
 * under it. Lines differ in color and dashes, so they're distinguishable without color.
 */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { themeChanges } from "../shell/theme.ts";
import { twoDigits } from "./formats.ts";

export interface ChartLine {
  readonly name: string;
  readonly values: readonly (number | null)[];
  /** Whether the line is highlighted as a warning. */
  readonly isWarning?: boolean;
}

export interface LineChartProps {
  readonly title: string;
  readonly unit: string;
  /** The time of each sample, in seconds since 1970. */
  readonly at: readonly number[];
  readonly lines: readonly ChartLine[];
  /** The start of the time axis, in seconds since 1970. It may be before the first sample. */
  readonly from: number;
  readonly to: number;
  readonly format: (value: number) => string;
}

/** CSS classes of the lines, with their colors and dashes for the canvas. */
const forms = [
  { name: "c1", color: "--accent", dash: [] },
  { name: "c2", color: "--text", dash: [] },
  { name: "c3", color: "--text-3", dash: [3, 3] },
  { name: "c4", color: "--accent", dash: [6, 3] },
  { name: "c5", color: "--text", dash: [1, 3] },
] as const;
const warning = { name: "cw", color: "--warn", dash: [] } as const;

function formOf({ isWarning }: ChartLine, at: number): (typeof forms)[number] | typeof warning {
  return isWarning === true ? warning : (forms[at % forms.length] ?? forms[0]);
}

const PLOT_HEIGHT = 150;
const labelStepsMinutes = [1, 2, 5, 10, 20, 30, 60, 180, 360, 720, 1_440, 2_880, 10_080, 20_160];

/** Returns a function that resolves CSS color variables, which a canvas can't use. */
function colorsIn(container: HTMLElement): (token: string) => string {
  const probe = document.createElement("span");
  container.append(probe);
  const known = new Map<string, string>();
  return (token) => {
    const color = known.get(token);
    if (color !== undefined) return color;
    probe.style.color = `var(${token})`;
    const computed = getComputedStyle(probe).color;
    known.set(token, computed);
    return computed;
  };
}

/** Formats an axis label as `14:05`, or as `17 Dec` if the chart spans days. */
function formatMoment(seconds: number, spanSeconds: number): string {
  const at = new Date(seconds * 1_000);
  return spanSeconds > 2 * 86_400
    ? at.toLocaleDateString("en-GB", { day: "numeric", month: "short" })
    : `${twoDigits(at.getHours())}:${twoDigits(at.getMinutes())}`;
}

function optionsOf(
  props: LineChartProps,
  container: HTMLElement,
  onCursor: (index: number | null) => void,
): uPlot.Options {
  const { lines, format } = props;
  const color = colorsIn(container);
  const text = {
    stroke: color("--text-3"),
    font: `11px ${getComputedStyle(container).fontFamily}`,
  };
  return {
    width: container.clientWidth,
    height: PLOT_HEIGHT,
    // Leaves space for half of the last axis label at the right edge.
    padding: [6, 16, 0, 0],
    legend: { show: false },
    cursor: {
      sync: { key: "console", setSeries: false },
      // Draw no horizontal crosshair line: charts share the crosshair, and their units differ.
      y: false,
      points: { size: 6 },
      drag: { x: false, y: false },
    },
    scales: { y: { range: (_, _min, max) => [0, max > 0 ? max * 1.15 : 1] } },
    hooks: { setCursor: [({ cursor }) => onCursor(cursor.idx ?? null)] },
    axes: [
      {
        ...text,
        size: 20,
        gap: 2,
        space: 50,
        incrs: labelStepsMinutes.map((minutes) => minutes * 60),
        grid: { show: false },
        ticks: { show: false },
        border: { show: true, stroke: color("--line-strong"), width: 1 },
        values: ({ scales }, moments) => {
          const span = (scales["x"]?.max ?? 0) - (scales["x"]?.min ?? 0);
          return moments.map((moment) => formatMoment(moment, span));
        },
      },
      {
        ...text,
        size: 42,
        gap: 4,
        space: 40,
        grid: { stroke: color("--line"), width: 1 },
        ticks: { show: false },
        values: (_, values) => values.map(format),
      },
    ],
    series: [
      {},
      ...lines.map((line, at) => {
        const { color: token, dash } = formOf(line, at);
        return {
          stroke: color(token),
          width: line.isWarning === true ? 2 : 1.5,
          dash: [...dash],
          points: { show: false },
        };
      }),
    ],
  };
}

function dataOf({ at, lines }: LineChartProps): uPlot.AlignedData {
  return [[...at], ...lines.map(({ values }) => [...values])];
}

export function LineChart(props: LineChartProps): JSX.Element {
  const { title, unit, lines, at, from, to, format } = props;
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const latest = useRef(props);
  latest.current = props;
  const [under, setUnder] = useState<number | null>(null);
  const theme = themeChanges.value;
  const form = lines.map(({ name, isWarning }) => `${name}${isWarning === true}`).join();
  useEffect(() => {
    const element = container.current;
    if (element === null) return;
    const made = new uPlot(
      optionsOf(latest.current, element, setUnder),
      dataOf(latest.current),
      element,
    );
    plot.current = made;
    const watcher = new ResizeObserver(() => {
      made.setSize({ width: element.clientWidth, height: PLOT_HEIGHT });
    });
    watcher.observe(element);
    return () => {
      watcher.disconnect();
      made.destroy();
      element.replaceChildren();
    };
  }, [form, theme]);
  useEffect(() => {
    plot.current?.setData(dataOf(latest.current), false);
    plot.current?.setScale("x", { min: from, max: to });
  }, [at, lines, from, to, form, theme]);
  const shown = lines.map(({ name, values }) => {
    const value = (under === null ? null : values[under]) ?? values.findLast((one) => one !== null);
    return { name, text: value === null || value === undefined ? "–" : format(value) };
  });
  const summary = shown.map(({ name, text }) => `${name} ${text}`).join(", ");
  return (
    <figure>
      <h3>
        {title} <span class="dim">{unit}</span>
      </h3>
      <p class="legend">
        {lines.map((line, i) => (
          <span key={line.name}>
            <svg viewBox="0 0 14 8" aria-hidden="true">
              <path class={`ln ${formOf(line, i).name}`} d="M0 4h14" />
            </svg>
            {line.name} <b>{shown[i]?.text}</b>
          </span>
        ))}
      </p>
      <div class="plot" ref={container} role="img" aria-label={`${title}, ${unit}: ${summary}`} />
    </figure>
  );
}
