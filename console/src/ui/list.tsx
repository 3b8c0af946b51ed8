import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { formatNumber } from "../lib/format";
import type { Loaded } from "../lib/load";
import { Button } from "./controls";
import { Await, Empty } from "./layout";

/** A column's heading, its content for a row, and its style. */
export type ListColumn<T> = [
  heading: string, cell: (row: T) => ComponentChildren, style?: "number" | "mono" | "wide" | "wide mono" | "actions",
];

/** Lists select this many rows at most, which is one more than they show. */
export const listLimit = 501;

/** Empty text would keep a cell from matching :empty, by which a phone hides it. */
function nullIfEmpty(content: ComponentChildren): ComponentChildren {
  return content === "" ? null : content;
}

/** A table for the short lists of system tables. `empty` replaces it if there are no rows. */
export function List<T>({ label, loaded, columns, empty, pageSize = 50 }: {
  label: string; loaded: Loaded<T[]>; columns: (ListColumn<T> | false)[]; empty: string | JSX.Element; pageSize?: number;
}): JSX.Element {
  const [page, setPage] = useState(0);
  const shown = columns.filter((column) => column !== false);
  return (
    <Await loaded={loaded}>{(all) => {
      if (all.length === 0) return typeof empty === "string" ? <Empty title={empty} /> : empty;
      const total = all.length === listLimit ? listLimit - 1 : all.length;
      const start = Math.min(page, Math.ceil(total / pageSize) - 1) * pageSize;
      const end = Math.min(start + pageSize, total);
      return (
        <>
          <div class="list" tabIndex={0} role="group" aria-label={label}>
            <table>
              <thead>
                <tr>
                  {shown.map(([heading, , style]) => (
                    <th key={heading} scope="col" class={style}>
                      <span class={style === "actions" ? "hidden" : undefined}>{heading}</span>
                    </th>
                  ))}
                </tr>
              </thead>
              <tbody>
                {all.slice(start, end).map((row, i) => (
                  <tr key={i}>
                    {shown.map(([heading, cell, style]) => <td key={heading} class={style} data-label={heading}>{nullIfEmpty(cell(row))}</td>)}
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
          {total > pageSize && (
            <div class="pager">
              <span>{start + 1}–{end} of {total < all.length && "the first "}{formatNumber(total)}</span>
              <Button kind="small" disabled={start === 0} onClick={() => setPage(start / pageSize - 1)}>Previous</Button>
              <Button kind="small" disabled={end === total} onClick={() => setPage(start / pageSize + 1)}>Next</Button>
            </div>
          )}
        </>
      );
    }}</Await>
  );
}
