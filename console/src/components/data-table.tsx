/**
 * A virtualized table, which renders only the visible rows. All rows have the same height, and some
 * may still be loading. Arrow keys move the selection, and Enter opens it.
 */
import {
  elementScroll,
  observeElementOffset,
  observeElementRect,
  Virtualizer,
} from "@tanstack/virtual-core";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useLayoutEffect, useReducer, useRef, useState } from "preact/hooks";

export interface Column<Row> {
  readonly name: string;
  readonly title: string;
  /** A CSS class for the column, for its width or alignment: `w-age num`. */
  readonly class?: string;
  readonly render: (row: Row) => ComponentChildren;
}

export interface DataTableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly count: number;
  /** Returns a row, or undefined if it's still loading. Such a row is shown as a gray bar. */
  readonly rowAt: (index: number) => Row | undefined;
  readonly keyOf: (row: Row) => string;
  /** Called with the range of rendered rows, so that the caller can load missing ones. */
  readonly onRange?: (first: number, last: number) => void;
  /** The index of the selected row, or null if none is selected. */
  readonly selected: number | null;
  readonly onSelect: (index: number) => void;
  readonly onOpen?: (index: number) => void;
}

/** Matches phone screens, on which a table row takes two lines (see data-table.css). */
const phone = matchMedia("(max-width: 760px)");

function rowHeight(): number {
  return phone.matches ? 59 : 30;
}

const ROWS_AROUND = 12;
const HEAD_HEIGHT = 28;

type Rows = Virtualizer<HTMLDivElement, HTMLTableRowElement>;

/** Creates the table's virtualizer, and renders again whenever its visible rows change. */
function useRows(count: number): readonly [Rows, { readonly current: HTMLDivElement | null }] {
  const container = useRef<HTMLDivElement>(null);
  const [, redraw] = useReducer((version: number, _: null) => version + 1, 0);
  const options = {
    count,
    getScrollElement: () => container.current,
    estimateSize: rowHeight,
    overscan: ROWS_AROUND,
    scrollPaddingStart: HEAD_HEIGHT,
    observeElementRect,
    observeElementOffset,
    scrollToFn: elementScroll,
    onChange: () => redraw(null),
  };
  const [rows] = useState(() => new Virtualizer<HTMLDivElement, HTMLTableRowElement>(options));
  rows.setOptions(options);
  useEffect(() => rows._didMount(), [rows]);
  useEffect(() => {
    const measure = (): void => rows.measure();
    phone.addEventListener("change", measure);
    return () => phone.removeEventListener("change", measure);
  }, [rows]);
  useLayoutEffect(() => rows._willUpdate());
  return [rows, container];
}

/** Takes up the space of the rows that aren't rendered. */
function Gap({ height }: { height: number }): JSX.Element | null {
  return height === 0 ? null : <tr class="gap" style={{ height: `${height}px` }} />;
}

const steps: Readonly<Record<string, number>> = {
  ArrowDown: 1,
  ArrowUp: -1,
  PageDown: 20,
  PageUp: -20,
  Home: Number.NEGATIVE_INFINITY,
  End: Number.POSITIVE_INFINITY,
};

export function DataTable<Row>(props: DataTableProps<Row>): JSX.Element {
  const { label, columns, count, rowAt, keyOf, selected, onSelect, onOpen, onRange } = props;
  const [rows, container] = useRows(count);
  const items = rows.getVirtualItems();
  const first = items[0]?.index ?? 0;
  const last = items.at(-1)?.index ?? -1;
  useEffect(() => onRange?.(first, last), [onRange, first, last]);
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === "Enter" && selected !== null && event.target === container.current) {
      onOpen?.(selected);
      return;
    }
    const step = steps[event.key];
    if (step === undefined || count === 0) return;
    event.preventDefault();
    const from = selected ?? (step > 0 ? -1 : count);
    const next = Math.max(0, Math.min(count - 1, from + step));
    rows.scrollToIndex(next, { align: "auto" });
    onSelect(next);
  };
  return (
    <section class="rows" ref={container} tabIndex={0} aria-label={label} onKeyDown={onKeyDown}>
      <table aria-rowcount={count + 1}>
        <thead>
          <tr>
            {columns.map(({ name, title, class: kind }) => (
              <th key={name} class={kind} scope="col">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          <Gap height={first * rowHeight()} />
          {items.map(({ index }) => {
            const row = rowAt(index);
            return row === undefined ? (
              <tr key={index} aria-rowindex={index + 2}>
                <td colSpan={columns.length}>
                  <span class="skeleton" />
                </td>
              </tr>
            ) : (
              <tr
                key={keyOf(row)}
                aria-rowindex={index + 2}
                class={index === selected ? "on" : ""}
                onClick={() => onSelect(index)}
              >
                {columns.map(({ name, class: kind, render }) => (
                  <td key={name} class={kind}>
                    {render(row)}
                  </td>
                ))}
              </tr>
            );
          })}
          <Gap height={Math.max(0, count - 1 - last) * rowHeight()} />
        </tbody>
      </table>
    </section>
  );
}
