import type { ComponentChildren, JSX } from "preact";

export type Fact = readonly [name: string, value: ComponentChildren];

/** Shows a list of names and values. Facts without a value are omitted. */
export function Facts({ facts }: { readonly facts: readonly Fact[] }): JSX.Element {
  const given = facts.filter(([, value]) => value !== undefined);
  return (
    <dl class="fact-grid">
      {given.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
