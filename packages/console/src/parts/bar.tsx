/** One bar for a whole, and its legend. The parts add up. */
import { shownCount } from "@holdfast/ui";
import type { JSX } from "preact";

/** `fill`: one of those in `bar.css`. */
export type BarPart = { readonly title: string; readonly fill: string; readonly amount: number };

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
  /** The last entry of the legend. */
  readonly whole?: Omit<BarPart, "fill">;
  /** Default: as a count. */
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
