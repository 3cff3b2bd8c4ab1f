import { formatCount, type TimelineBarFill } from "@holdfast/ui";
import type { JSX } from "preact";

export type BarSegment = { readonly title: string; readonly fill: TimelineBarFill; readonly amount: number };

export function StackedBar({ parts }: { readonly parts: readonly BarSegment[] }): JSX.Element {
  return (
    <div class="whole" aria-hidden="true">
      {parts.map(({ title, fill, amount }) => (
        <i key={title} class={`f-${fill}`} style={{ flexGrow: amount }} />
      ))}
    </div>
  );
}

type BarWithLegendProps = {
  readonly parts: readonly BarSegment[];
  /** The total, shown as the last entry of the legend. */
  readonly total?: Omit<BarSegment, "fill">;
  /** Formats an amount. By default, amounts are formatted as counts. */
  readonly format?: (amount: number) => string;
};

export function BarWithLegend({ parts, total, format = formatCount }: BarWithLegendProps): JSX.Element {
  return (
    <>
      <StackedBar parts={parts} />
      <ul class="legend">
        {parts.map(({ title, fill, amount }) => (
          <li key={title}>
            <i class={`f-${fill}`} /> {title} <b>{format(amount)}</b>
          </li>
        ))}
        {total !== undefined && (
          <li>
            {total.title} <b>{format(total.amount)}</b>
          </li>
        )}
      </ul>
    </>
  );
}
