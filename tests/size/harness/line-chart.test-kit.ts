/** A line chart as an SVG file. Both axes start at zero. */

export interface Series {
  readonly name: string;
  readonly points: readonly (readonly [x: number, y: number])[];
}

export interface LineChart {
  /** The chart's title, including the unit of the y axis, such as "Memory, MiB". */
  readonly title: string;
  /** The label of the x axis, which is its unit, such as "minutes". */
  readonly xLabel: string;
  readonly series: readonly Series[];
  /** Vertical marker lines in the chart. A label has room for about two characters. */
  readonly marks?: readonly { readonly x: number; readonly label: string }[];
}

const [WIDTH, HEIGHT] = [760, 270];
const [LEFT, RIGHT, TOP, BOTTOM] = [64, 630, 52, 228];
/** Okabe and Ito's palette, for color-blind readers. */
const COLORS = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000"];

function axis(values: readonly number[], from: number, to: number) {
  const max = values.reduce((a, b) => Math.max(a, b), 0) || 1;
  const unit = 10 ** Math.floor(Math.log10(max / 6));
  const step = unit * ([1, 2, 5].find((factor) => factor * unit * 6 >= max) ?? 10);
  const steps = Math.ceil(max / step);
  return {
    ticks: Array.from({ length: steps + 1 }, (_, at) => at * step),
    scale: (value: number): number => Math.round(from + ((to - from) * value) / (steps * step)),
  };
}

function escapeXml(content: string): string {
  return content.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}

function text([x, y]: readonly [number, number], content: string | number, more = ""): string {
  return `<text x="${x}" y="${y}" ${more}>${escapeXml(content.toLocaleString("en"))}</text>`;
}

export function lineChart({ title, xLabel, series, marks = [] }: LineChart): string {
  const coordinates = (at: 0 | 1): number[] =>
    series.flatMap(({ points }) => points.map((point) => point[at]));
  const [xs, ys] = [axis(coordinates(0), LEFT, RIGHT), axis(coordinates(1), BOTTOM, TOP)];
  const centered = 'text-anchor="middle"';
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}"`,
    `viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="12" fill="#0f172a">`,
    `<title>${escapeXml(title)}</title>`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    text([16, 24], title, 'font-size="15" font-weight="bold"'),
    ...ys.ticks.flatMap((y) => [
      `<path d="M${LEFT} ${ys.scale(y)}H${RIGHT}" stroke="#e2e8f0"/>`,
      text([LEFT - 8, ys.scale(y) + 4], y, 'text-anchor="end"'),
    ]),
    ...xs.ticks.map((x) => text([xs.scale(x), BOTTOM + 16], x, centered)),
    text([(LEFT + RIGHT) / 2, BOTTOM + 34], xLabel, centered),
    ...marks.flatMap(({ x, label }, at) => [
      `<path d="M${xs.scale(x)} ${TOP}V${BOTTOM}" stroke="#94a3b8" stroke-dasharray="2 3"/>`,
      text([xs.scale(x), TOP - 3 - 10 * (at % 2)], label, `${centered} font-size="10"`),
    ]),
    ...series.flatMap(({ name, points }, at) => {
      const color = COLORS[at % COLORS.length];
      const line = points.map(([x, y]) => `${xs.scale(x)},${ys.scale(y)}`).join(" ");
      return [
        `<polyline points="${line}" fill="none" stroke="${color}" stroke-width="1.5"/>`,
        text([RIGHT + 12, TOP + 4 + 18 * at], name, `fill="${color}"`),
      ];
    }),
    "</svg>\n",
  ].join("\n");
}
