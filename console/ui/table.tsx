import type { ComponentChildren, VNode } from "preact";
import { hrefWith, route } from "./route.ts";
import { Empty } from "./states.tsx";

/** The title, the content of a cell, and `number` or `buttons` for the right edge. */
export type Column<T> = readonly [
  title: string,
  cell: (row: T) => ComponentChildren,
  kind?: "number" | "buttons",
];

interface TableProps<T> {
  readonly label: string;
  readonly rows: readonly T[];
  readonly keyOf: (row: T) => string;
  readonly columns: readonly Column<T>[];
  readonly empty?: ComponentChildren;
}

export function Table<T>({ label, rows, keyOf, columns, empty }: TableProps<T>): VNode {
  if (rows.length === 0) return <Empty>{empty}</Empty>;
  return (
    <div class="scroll" role="group" aria-label={label} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map(([title, , kind]) => (
              <th scope="col" class={kind}>
                <span class={kind === "buttons" ? "unseen" : ""}>{title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map(([, cell, kind]) => (
                <td class={kind}>{cell(row)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Links to the pages of a list, whose token is in the parameter `page`. */
export function Pager({ next }: { readonly next: string | undefined }): VNode {
  return (
    <div class="row end">
      {route.value.query["page"] && (
        <a class="button" href={hrefWith({ page: undefined })}>
          First page
        </a>
      )}
      {next && (
        <a class="button" href={hrefWith({ page: next })}>
          Next page
        </a>
      )}
    </div>
  );
}
