/** Draws an SVG bar chart of KVCluster's measurements relative to etcd's. */

export interface Bar {
  readonly title: string;
  readonly ratio: number;
}

const WIDTH = 760;
const BARS_AT = 280;
const TOP = 56;
const ROW = 28;

/** @param better whether a bar is highlighted if it's longer or shorter than etcd's */
export function ratioChart(heading: string, bars: readonly Bar[], better: "more" | "less"): string {
  const scale = (WIDTH - BARS_AT - 70) / Math.max(1, ...bars.map(({ ratio }) => ratio));
  const bottom = TOP + ROW * bars.length;
  const etcdAt = Math.round(BARS_AT + scale);
  const rows = bars.flatMap(({ title, ratio }, at) => {
    const [y, width] = [TOP + ROW * at, Math.round(ratio * scale)];
    const fill = (better === "more" ? ratio >= 1 : ratio <= 1) ? "#2563eb" : "#94a3b8";
    const labelAt = Math.max(BARS_AT + width, etcdAt) + 6;
    return [
      `<text x="${BARS_AT - 10}" y="${y + 15}" text-anchor="end">${title}</text>`,
      `<rect x="${BARS_AT}" y="${y}" width="${width}" height="20" fill="${fill}"/>`,
      `<text x="${labelAt}" y="${y + 15}">${ratio.toFixed(2)} ×</text>`,
    ];
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${bottom + 8}"`,
    `viewBox="0 0 ${WIDTH} ${bottom + 8}" font-family="sans-serif" font-size="13" fill="#0f172a">`,
    `<title>${heading}</title>`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    `<text x="16" y="26" font-size="16" font-weight="bold">${heading}</text>`,
    ...rows,
    `<path d="M${etcdAt} ${TOP - 6}V${bottom}" stroke="#0f172a" stroke-dasharray="4 3"/>`,
    `<text x="${etcdAt}" y="${TOP - 10}" text-anchor="middle">etcd</text>`,
    "</svg>\n",
  ].join("\n");
}
