import type { ComponentChildren, JSX } from "preact";

export type DetailRow = readonly [name: string, value: ComponentChildren];

/** Shows a list of names and values. Facts without a value are omitted. */
export function DetailList({ facts }: { readonly facts: readonly DetailRow[] }): JSX.Element {
  const provided = facts.filter(([, value]) => value !== undefined);
  return (
    <dl class="fact-grid">
      {provided.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
