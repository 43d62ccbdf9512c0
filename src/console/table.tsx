/**
 * A table that can be sorted. A long table creates only the visible rows, so it stays fast with thousands of topics or
 * groups. If the window is too narrow for the columns, the cells of each row are stacked vertically.
 */
import { Fragment, type ComponentChildren, type JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { setQuery, useAddress } from './hooks.ts';

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** Returns the value by which the table sorts the row. Without this function, users cannot sort by this column. */
  readonly sortBy?: (row: Row) => string | number;
  /** Width in units of `rem`. Columns without a width share the remaining space. */
  readonly width?: number;
  readonly isNumber?: boolean;
  /** If true, the table omits this column when the window is too narrow for all columns. */
  readonly isOptional?: boolean;
}

interface TableProps<Row> {
  /** Description for screen readers. */
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string | number;
  /** The table shows this text if it has no rows. The text tells the user the next step. */
  readonly whenEmpty: ComponentChildren;
  /** Returns the details that the table shows below a row. The details are as wide as the whole table. */
  readonly detailsOf?: (row: Row, columnCount: number) => ComponentChildren;
}

/** Height of each row in a long table. The style sheet contains the same height. */
const rowPixels = 30;
const fullyRenderedMax = 200;
const extraRows = 20;

export function Table<Row>({ label, rows, keyOf, whenEmpty, detailsOf, ...options }: TableProps<Row>): JSX.Element {
  const required = options.columns.filter(({ isOptional }) => isOptional !== true);
  const hasRoomForAll = useMedia(`(min-width: ${widthOf(options.columns) + pageMarginsRem}rem)`);
  const hasRoomForRequired = useMedia(`(min-width: ${widthOf(required) + pageMarginsRem}rem)`);
  const isLong = rows.length > fullyRenderedMax && detailsOf === undefined;
  // The rows of a long table must have the same height, so their cells cannot be stacked. In a narrow window, a long
  // table scrolls sideways instead.
  const layout = isLong ? 'long' : hasRoomForRequired ? '' : 'cards';
  const columns = hasRoomForAll || layout === 'cards' ? options.columns : required;
  const widthMin = widthOf(columns);
  const { sort = '' } = useAddress().query;
  const sorted = sortRows(rows, columns, sort);
  const body = useRef<HTMLTableSectionElement>(null);
  const { first, last } = useVisibleRows(body, isLong ? rows.length : 0);
  const shown = isLong ? sorted.slice(first, last) : sorted;
  if (rows.length === 0) return <p class="quiet">{whenEmpty}</p>;
  return (
    <div class="table-frame">
      <table
        class={layout}
        style={{ minWidth: layout === 'cards' ? undefined : `${widthMin}rem` }}
        aria-label={label}
        aria-rowcount={isLong ? rows.length + 1 : undefined}
      >
        <colgroup>
          {columns.map(({ title, width }) => (
            <col key={title} style={{ width: width && `${width}rem` }} />
          ))}
        </colgroup>
        <thead>
          <tr>
            {columns.map((column) => (
              <ColumnTitle key={column.title} column={column} sort={sort} />
            ))}
          </tr>
        </thead>
        <tbody ref={body}>
          {isLong && <tr aria-hidden="true" style={{ height: `${first * rowPixels}px` }} />}
          {shown.map((row, at) => (
            <Fragment key={keyOf(row)}>
              <tr aria-rowindex={isLong ? first + at + 2 : undefined}>
                {columns.map(({ title, cell, isNumber }) => (
                  <td key={title} class={isNumber === true ? 'number' : ''} data-title={title}>
                    {cell(row)}
                  </td>
                ))}
              </tr>
              {detailsOf?.(row, columns.length)}
            </Fragment>
          ))}
          {isLong && <tr aria-hidden="true" style={{ height: `${(rows.length - last) * rowPixels}px` }} />}
        </tbody>
      </table>
    </div>
  );
}

/** Minimum width of a column that does not set `width`. */
const flexibleColumnRem = 8;
const pageMarginsRem = 2;

function widthOf<Row>(columns: readonly Column<Row>[]): number {
  return columns.reduce((sum, { width = flexibleColumnRem }) => sum + width, 0);
}

export function useMedia(query: string): boolean {
  const [, renderAgain] = useState({});
  useEffect(() => {
    const media = matchMedia(query);
    const update = (): void => renderAgain({});
    media.addEventListener('change', update);
    return () => media.removeEventListener('change', update);
  }, [query]);
  return matchMedia(query).matches;
}

function ColumnTitle<Row>({ column, sort }: { readonly column: Column<Row>; readonly sort: string }): JSX.Element {
  const { title, sortBy, isNumber } = column;
  const classes = isNumber === true ? 'number' : '';
  if (sortBy === undefined)
    return (
      <th scope="col" class={classes}>
        {title}
      </th>
    );
  const order = sort === title ? 'ascending' : sort === `-${title}` ? 'descending' : 'none';
  // Users usually want numbers in descending order, and names in alphabetical order.
  const [firstSort, secondSort] = isNumber === true ? [`-${title}`, title] : [title, `-${title}`];
  return (
    <th scope="col" class={classes} aria-sort={order}>
      <button
        type="button"
        title="Sort by this column"
        onClick={() => setQuery({ sort: sort === firstSort ? secondSort : firstSort })}
      >
        {title}
        <span aria-hidden="true">{order === 'ascending' ? ' ↑' : order === 'descending' ? ' ↓' : ' ↕'}</span>
      </button>
    </th>
  );
}

function sortRows<Row>(rows: readonly Row[], columns: readonly Column<Row>[], sort: string): readonly Row[] {
  const title = sort.replace(/^-/, '');
  const sortBy = columns.find((column) => column.title === title)?.sortBy;
  if (sortBy === undefined) return rows;
  const direction = sort.startsWith('-') ? -1 : 1;
  const keyed = rows.map((row) => ({ row, key: sortBy(row) }));
  keyed.sort((left, right) => (left.key === right.key ? 0 : left.key < right.key ? -direction : direction));
  return keyed.map(({ row }) => row);
}

interface RowRange {
  readonly first: number;
  readonly last: number;
}

function useVisibleRows(body: { readonly current: HTMLElement | null }, rowCount: number): RowRange {
  const [first, setFirst] = useState(0);
  const shownCount = Math.ceil(innerHeight / rowPixels) + 2 * extraRows;
  useEffect(() => {
    if (rowCount === 0) return undefined;
    const update = (): void => {
      const above = -(body.current?.getBoundingClientRect().top ?? 0) / rowPixels;
      // The table is rendered again only after the user has scrolled by several rows, so that it needs few updates.
      const step = extraRows / 2;
      setFirst(Math.max(0, Math.floor(above / step) * step - step));
    };
    update();
    addEventListener('scroll', update, { passive: true });
    addEventListener('resize', update);
    return () => {
      removeEventListener('scroll', update);
      removeEventListener('resize', update);
    };
  }, [rowCount]);
  const start = Math.min(first, Math.max(0, rowCount - shownCount));
  return { first: start, last: Math.min(rowCount, start + shownCount) };
}
