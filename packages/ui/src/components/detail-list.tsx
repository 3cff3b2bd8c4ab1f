import type { ComponentChildren, JSX } from "preact";

export type DetailRow = readonly [name: string, value: ComponentChildren];

type DetailListProps = { readonly rows: readonly DetailRow[]; readonly class?: string };

/** Shows a list of names and values. Rows without a value are omitted. */
export function DetailList({ rows, class: style = "fact-grid" }: DetailListProps): JSX.Element {
  const provided = rows.filter(([, value]) => value !== undefined);
  return (
    <dl class={style}>
      {provided.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
