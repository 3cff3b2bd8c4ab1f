/** The actions for the selected rows, ordered from harmless to irreversible. */
import type { InvocationFilter, InvocationSummary } from "@holdfast/client";
import { formatCount } from "@holdfast/ui";
import type { JSX } from "preact";

import { BULK_ACTIONS, mayNeedRepair } from "../components/bulk-actions.ts";
import type { BulkActionState } from "../jobs/use-bulk-action.tsx";
import { RepairButton } from "../remediation/remediation-buttons.tsx";

/** The selected ids, or "all" for every invocation that matches the list's filters. */
export type RowSelection = ReadonlySet<string> | "all";

type SelectionBarProps = {
  readonly selection: RowSelection;
  readonly onChange: (selection: RowSelection) => void;
  /** The rows on this page. */
  readonly items: readonly InvocationSummary[];
  readonly total: number | undefined;
  readonly filter: InvocationFilter;
  readonly bulk: BulkActionState;
  readonly onRepaired: () => void;
};

export function BulkSelectionBar(props: SelectionBarProps): JSX.Element | null {
  const { selection, onChange, items, total, filter, bulk, onRepaired } = props;
  const isAll = selection === "all";
  if ((!isAll && selection.size === 0) || !bulk.isAllowed) return null;
  const statuses = new Set(items.flatMap(({ id, status }) => (isAll || selection.has(id) ? [status] : [])));
  const offers = isAll
    ? BULK_ACTIONS
    : BULK_ACTIONS.filter((offer) => offer.statuses.some((status) => statuses.has(status)));
  return (
    <section class="selection" aria-label="Selection">
      <span>
        <b>
          {isAll ? `All ${total === undefined ? "" : formatCount(total)}` : formatCount(selection.size)}{" "}
          selected
        </b>{" "}
        {!isAll && total !== undefined && total > selection.size && (
          <button class="plain" onClick={() => onChange("all")}>
            Select all {formatCount(total)}
          </button>
        )}{" "}
        <button class="plain" onClick={() => onChange(new Set())}>
          Clear
        </button>
      </span>
      <div>
        {!isAll && items.some((item) => selection.has(item.id) && mayNeedRepair(item)) && (
          <RepairButton
            selection={{ ids: [...selection] }}
            onDone={() => {
              onChange(new Set());
              onRepaired();
            }}
          >
            Repair…
          </RepairButton>
        )}
        {offers.map((offer) => {
          const confirms = isAll || offer.warning !== undefined;
          return (
            <button
              key={offer.name}
              class={offer.request.action === "kill" ? "final" : undefined}
              disabled={bulk.isBusy}
              onClick={() => bulk.begin(offer, isAll ? filter : { ids: [...selection] }, confirms)}
            >
              {offer.name}
              {confirms && "…"}
            </button>
          );
        })}
      </div>
    </section>
  );
}
