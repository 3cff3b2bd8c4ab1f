/** The dry run of a bulk restart: its table, and the invocations that it would skip or reject. */
import type { BulkProgress, BulkRequest, RestartChoices } from "@holdfast/client";
import { countNoun, restartTableOf } from "@holdfast/protocol";
import { formatCount } from "@holdfast/ui";
import type { JSX } from "preact";

import { BulkRejectionList } from "../components/inline-labels.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { RestartPlanTable } from "./plan-table.tsx";
import { restartSentence } from "./restart-text.ts";

/** A longer list starts collapsed. */
const EXPANDED_MAX = 3;

export type BulkRestartChoices = RestartChoices & Pick<BulkRequest, "includeSkipped">;

type BulkPlanProps = {
  readonly plan: BulkProgress;
  readonly choices: BulkRestartChoices;
  readonly onChange: (choices: BulkRestartChoices) => void;
};

export function BulkRestartPlan({ plan, choices, onChange }: BulkPlanProps): JSX.Element {
  const { leftOut, leftOutCount, failed, failedCount, needsChoiceCount = 0, stopped } = plan;
  const { includeSkipped = false } = choices;
  return (
    <>
      <RestartPlanTable table={restartTableOf(plan)} choices={choices} onChange={onChange} />
      <Omitted
        what="cannot be restarted"
        count={failedCount - needsChoiceCount}
        items={failed.filter(({ needsChoice }) => needsChoice !== true)}
      />
      <Omitted
        what="will be skipped"
        count={leftOutCount}
        items={leftOut.map(({ id, reason }) => ({ id, message: reason }))}
      />
      {(includeSkipped || leftOutCount > 0) && (
        <label>
          <input
            type="checkbox"
            checked={includeSkipped}
            // Excluding invocations can remove rows, and the server rejects a choice without a row.
            onChange={() => onChange(includeSkipped ? {} : { ...choices, includeSkipped: true })}
          />{" "}
          Include skipped invocations{" "}
          <span>Also restart work that was stopped, handled by its caller or superseded.</span>
        </label>
      )}
      <ErrorAlert text={stopped && restartSentence(stopped)} />
    </>
  );
}

type OmittedProps = {
  readonly what: string;
  readonly count: number;
  readonly items: ReadonlyArray<{ readonly id: string; readonly message: string }>;
};

function Omitted({ what, count, items }: OmittedProps): JSX.Element | null {
  if (count === 0) return null;
  return (
    <details open={count <= EXPANDED_MAX}>
      <summary>
        {countNoun(count, "invocation")} {what}
      </summary>
      <BulkRejectionList
        items={items.map(({ id, message }) => ({ id, message: restartSentence(message) }))}
      />
      {count > items.length && <p class="more">and {formatCount(count - items.length)} more</p>}
    </details>
  );
}
