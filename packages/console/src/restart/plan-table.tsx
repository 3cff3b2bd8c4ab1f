/** The plan of one or many restarts: a row for each step, with what happened and what the restart will do. */
import type { RestartTable } from "@holdfast/client";
import {
  capitalize,
  countNoun,
  describeRestartActions,
  isRestartRowOpen,
  REREAD_STATE_HELP,
  RESTART_OUTCOME_LABELS,
  restartRowCount,
  restartRowKey,
  restartRowQuestions,
  REUSED_KEY_WARNING,
  type RestartRowOutcome,
} from "@holdfast/protocol";
import { Badge, formatCount, SafeText, StatusIcon, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";
import { useRef } from "preact/hooks";

import { restartSentence } from "./restart-text.ts";
import { withRereading, type RestartChoiceProps } from "./row-choices.ts";
import { RowChange, RowQuestion, type RowProps } from "./row-controls.tsx";

/** With more questions than this, one control can answer all of them. */
const FEW_QUESTIONS = 5;

const MARKS: Readonly<Record<RestartRowOutcome, BadgeState["mark"]>> = {
  done: "done",
  failed: "fail",
  unknown: "warn",
  undone: "cancelled",
  "undo-failed": "warn",
  "undo-unknown": "warn",
  unfinished: "stopped",
};

type PlanTableProps = RestartChoiceProps & {
  readonly table: RestartTable | undefined;
  /** True if the last dry run failed, so `table` is from an earlier one. */
  readonly isOutdated?: boolean;
};

export function RestartPlanTable({
  table: newest,
  isOutdated = false,
  ...choice
}: PlanTableProps): JSX.Element | null {
  // A choice can cause every restart to be rejected. Its row must stay, so that the operator can revert it.
  const last = useRef(newest);
  const table = (last.current = newest ?? last.current);
  if (table === undefined) return null;
  const { rows, warnings, isTruncated } = table;
  const deployments = newest === undefined || isOutdated ? null : <PlanDeployments table={newest} />;
  if (rows.length === 0) return deployments;
  const showsHandler = new Set(rows.flatMap(({ handler }) => handler ?? [])).size > 1;
  return (
    <>
      <table class="restart-plan" aria-label="Restart plan">
        <thead>
          <tr>
            <th>Step</th>
            <th>What happened</th>
            <th>What the restart will do</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <PlanRow key={restartRowKey(row)} row={row} rows={rows} showsHandler={showsHandler} {...choice} />
          ))}
        </tbody>
      </table>
      {isTruncated && <p class="more">The table shows only the first steps.</p>}
      {deployments}
      <PlanOptions table={table} {...choice} />
      {warnings.map((warning) => (
        <p key={warning} class="restart-warning">
          <StatusIcon mark="warn" /> <SafeText>{restartSentence(warning)}</SafeText>
        </p>
      ))}
    </>
  );
}

/** Omits the reasons that appear as warnings. */
function PlanDeployments({
  table: { deployments = [], warnings },
}: {
  readonly table: RestartTable;
}): JSX.Element {
  return (
    <>
      {deployments
        .filter(({ reason }) => !warnings.some((warning) => warning.includes(reason)))
        .map(({ reason, count }, index) => (
          <p key={index} class="restart-warning">
            <b>Deployment:</b> <SafeText>{reason}</SafeText>
            {count > 1 && ` (${countNoun(count, "invocation")})`}.
          </p>
        ))}
    </>
  );
}

function PlanRow({ showsHandler, ...props }: RowProps & { readonly showsHandler: boolean }): JSX.Element {
  const { row } = props;
  const { name, handler, outcome, failure, questions, changes } = row;
  const count = restartRowCount(row);
  // A row that is only partly in question also needs a control for its other steps.
  const showsAction = questions.length === 0 || changes.length > 0;
  return (
    <tr class={isRestartRowOpen(row) ? "needs-choice" : undefined}>
      <th scope="row">
        <SafeText>{outcome === undefined ? capitalize(name) : name}</SafeText>
        {showsHandler && handler !== undefined && (
          <small>
            <SafeText>{handler}</SafeText>
          </small>
        )}
      </th>
      <td>
        {outcome !== undefined && (
          <Badge word={capitalize(RESTART_OUTCOME_LABELS[outcome])} mark={MARKS[outcome]} />
        )}
        {count > 1 && <span class="restart-count"> × {formatCount(count)}</span>}
        {row.isAfterFailure && <small>After the failure</small>}
        {failure !== undefined && (
          <small>
            <SafeText>{failure}</SafeText>
          </small>
        )}
      </td>
      <td>
        {restartRowQuestions(row).map((question) => (
          <RowQuestion key={question.kind} question={question} {...props} />
        ))}
        <div class="restart-action">
          {showsAction && <span>{!isRestartRowOpen(row) && capitalize(describeRestartActions(row))}</span>}
          <RowChange {...props} />
        </div>
        {row.reusesKeyAfterUndo && (
          <p class="restart-warning">
            <StatusIcon mark="warn" /> This step {REUSED_KEY_WARNING}. In that case, mark it as undone, so
            that it gets a new key.
          </p>
        )}
      </td>
    </tr>
  );
}

function PlanOptions({
  table,
  choices,
  onChange,
}: RestartChoiceProps & { readonly table: RestartTable }): JSX.Element {
  const { rows, readsState } = table;
  const { others, ...withoutOthers } = choices;
  const questions = rows.flatMap((row) => row.questions);
  return (
    <>
      {(questions.length > FEW_QUESTIONS || others !== undefined) && (
        <label>
          Remaining choices
          <select
            value={others ?? ""}
            onChange={({ currentTarget: { value } }) =>
              onChange(value === "keep" || value === "rerun" ? { ...choices, others: value } : withoutOthers)
            }
          >
            <option value="">Choose for each row</option>
            <option value="keep">Keep</option>
            <option value="rerun">Discard or run again, except work that followed an undone step</option>
          </select>
        </label>
      )}
      {readsState && !questions.some(({ kind }) => kind === "state-changed") && (
        <label>
          <input
            type="checkbox"
            checked={choices.rereadState === true}
            onChange={({ currentTarget }) => onChange(withRereading(choices, rows, currentTarget.checked))}
          />{" "}
          Reread state <span>{REREAD_STATE_HELP}</span>
        </label>
      )}
    </>
  );
}

type PlanStatusProps = {
  readonly table: RestartTable | undefined;
  readonly isPending: boolean;
  /** For a bulk restart, the number of invocations with open questions. */
  readonly waiting?: number | undefined;
};

/** Explains, next to the confirming button, why that button is disabled or does not cover every invocation. */
export function RestartPlanStatus({ table, isPending, waiting }: PlanStatusProps): JSX.Element {
  const open = table?.rows.filter(isRestartRowOpen).length ?? 0;
  const scope = waiting === undefined ? "" : ` for ${countNoun(waiting, "invocation")}`;
  return (
    <span class="restart-status" role="status">
      {isPending ? "Planning…" : open > 0 && `${countNoun(open, "open choice")}${scope}`}
    </span>
  );
}
