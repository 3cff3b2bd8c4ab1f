/** A stacked bar whose parts add up to a total, and its legend. */
import { shownCount, type Fill } from "@holdfast/ui";
import type { JSX } from "preact";

/** One segment of a bar. */
export type BarPart = { readonly title: string; readonly fill: Fill; readonly amount: number };

export function Bar({ parts }: { readonly parts: readonly BarPart[] }): JSX.Element {
  return (
    <div class="whole" aria-hidden="true">
      {parts.map(({ title, fill, amount }) => (
        <i key={title} class={`f-${fill}`} style={{ flexGrow: amount }} />
      ))}
    </div>
  );
}

type BarWithLegendProps = {
  readonly parts: readonly BarPart[];
  /** The total, shown as the last entry of the legend. */
  readonly whole?: Omit<BarPart, "fill">;
  /** Formats an amount. By default, amounts are formatted as counts. */
  readonly shown?: (amount: number) => string;
};

export function BarWithLegend({ parts, whole, shown = shownCount }: BarWithLegendProps): JSX.Element {
  return (
    <>
      <Bar parts={parts} />
      <ul class="legend">
        {parts.map(({ title, fill, amount }) => (
          <li key={title}>
            <i class={`f-${fill}`} /> {title} <b>{shown(amount)}</b>
          </li>
        ))}
        {whole !== undefined && (
          <li>
            {whole.title} <b>{shown(whole.amount)}</b>
          </li>
        )}
      </ul>
    </>
  );
}
