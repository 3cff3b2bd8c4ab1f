/** The parts of a `table.list`. Its elements need explicit ARIA roles, because overriding `display` removes the implicit ones. */
import type { ComponentChildren, JSX } from "preact";

export function TableHeaderRow({ children }: { readonly children: ComponentChildren }): JSX.Element {
  return (
    <thead role="rowgroup">
      <tr role="row">{children}</tr>
    </thead>
  );
}

export function ColumnHeader(props: JSX.IntrinsicElements["th"]): JSX.Element {
  return <th role="columnheader" {...props} />;
}

export function TableCell(props: JSX.IntrinsicElements["td"]): JSX.Element {
  return <td role="cell" {...props} />;
}
