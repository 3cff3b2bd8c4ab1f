/** The controls that answer a row's question, or change what the restart does with the row. */
import type { RestartRow, RestartRowQuestion } from "@holdfast/client";
import { describeRestartAnswer, escapeLine, type RestartAnswer } from "@holdfast/protocol";
import { SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useId } from "preact/hooks";

import { restartSentence } from "./restart-text.ts";
import {
  choiceFor,
  withChange,
  withChoice,
  withRereading,
  type ChoiceList,
  type RestartChoiceProps,
} from "./row-choices.ts";

const ANSWER_LABELS = { keep: "Keep", rerun: "Run again", "reread-state": "Reread state" };
/** "Run again" would mislead, because a successful restart does not reach the error handling. */
const AFTER_FAILURE_LABELS = { ...ANSWER_LABELS, rerun: "Discard" };
const CHANGE_LABELS: Readonly<Record<ChoiceList, string>> = {
  keep: "Keep failure",
  rerun: "Run again",
  repeatSteps: "Run again",
  undone: "Mark as undone",
};

export type RowProps = RestartChoiceProps & {
  readonly row: RestartRow;
  readonly rows: readonly RestartRow[];
};

export function RowQuestion({
  question,
  row,
  rows,
  choices,
  onChange,
}: RowProps & { readonly question: RestartRowQuestion }): JSX.Element {
  const id = useId();
  const { kind, reason, answers, isOpen, needsReread = false } = question;
  const isReread = kind === "state-changed" && choices.rereadState === true;
  const own = choiceFor(choices, row) ?? (isOpen || needsReread ? undefined : choices.others);
  const chosen = isReread ? "reread-state" : own === "repeatSteps" ? "rerun" : own;
  const choose = (answer: RestartAnswer): void => {
    if (answer === "reread-state") return onChange(withRereading(choices, rows, true));
    const base = isReread ? withRereading(choices, rows, false) : choices;
    onChange(withChoice(base, row, answer === chosen ? undefined : answer));
  };
  const labels = kind === "after-failure" ? AFTER_FAILURE_LABELS : ANSWER_LABELS;
  return (
    <fieldset disabled={needsReread}>
      <legend>
        <SafeText>{restartSentence(needsReread ? `if you reread the state: ${reason}` : reason)}</SafeText>
        {kind === "reversed" && " If so, change that step's row."}
      </legend>
      {answers.map((answer) => (
        <label key={answer}>
          <input
            type={answers.length === 1 ? "checkbox" : "radio"}
            name={id}
            checked={answer === chosen}
            onChange={() => choose(answer)}
          />
          <span>
            <b>{answers.length === 1 ? "Confirm" : labels[answer]}</b> {describeRestartAnswer(kind, answer)}
          </span>
        </label>
      ))}
    </fieldset>
  );
}

export function RowChange({ row, rows, choices, onChange }: RowProps): JSX.Element | null {
  const choice = choiceFor(choices, row);
  // For a successful step, `keep` and `rerun` only answer questions.
  const isAnswer =
    (choice === "keep" || choice === "rerun") && (row.questions.length > 0 || row.failure === undefined);
  const chosen = isAnswer ? undefined : choice;
  const offered = [...new Set([...(chosen === undefined ? [] : [chosen]), ...row.changes])];
  if (offered.length === 0) return null;
  return (
    <select
      aria-label={`Change ${escapeLine(row.name)}`}
      value={chosen ?? ""}
      onChange={({ currentTarget: { value } }) =>
        onChange(
          withChange(
            choices,
            rows,
            row,
            offered.find((list) => list === value),
          ),
        )
      }
    >
      <option value="">{chosen === undefined ? "Change…" : "Reset"}</option>
      {offered.toSorted().map((list) => (
        <option key={list} value={list}>
          {CHANGE_LABELS[list]}
        </option>
      ))}
    </select>
  );
}
