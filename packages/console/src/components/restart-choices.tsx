/** The operator's choices for a restart: the answers to its questions, and changes to its plan. */
import type { RestartChoices, RestartQuestion } from "@holdfast/client";
import {
  describeRestartAnswer,
  capitalize,
  countNoun,
  REREAD_STATE_HELP,
  escapeLine,
  type RestartAnswer,
} from "@holdfast/protocol";
import { SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useId, useState } from "preact/hooks";

const LABELS = { keep: "Keep", rerun: "Rerun", "reread-state": "Reread state" };

export type RestartChoiceProps = {
  readonly choices: RestartChoices;
  readonly onChange: (choices: RestartChoices) => void;
};

type Step = string | number;
type Question = RestartQuestion & { readonly count?: number };

/** Replaces the choice for a step. Without `answer`, removes it. */
function withChoice(
  choices: RestartChoices,
  step: Step,
  answer?: RestartAnswer | "repeatSteps",
): RestartChoices {
  const stepsOf = (list: "keep" | "rerun" | "repeatSteps"): Step[] => [
    ...(choices[list] ?? []).filter((each) => each !== step),
    ...(answer === list ? [step] : []),
  ];
  return { ...choices, keep: stepsOf("keep"), rerun: stepsOf("rerun"), repeatSteps: stepsOf("repeatSteps") };
}

type QuestionsProps = RestartChoiceProps & {
  readonly questions: readonly Question[] | undefined;
  readonly canReread: boolean;
};

export function RestartQuestions({
  questions = [],
  canReread,
  choices,
  onChange,
}: QuestionsProps): JSX.Element {
  const id = useId();
  // The server lists only open questions. Answered ones stay visible, so that the operator can change the answer.
  const [seen] = useState(new Map<string, Question>());
  for (const question of questions) seen.set(`${question.kind} ${question.name}`, question);
  const { rereadState = false } = choices;
  // The answers about state apply either with or without rereading.
  const withRereading = (value: boolean): RestartChoices => {
    let changed: RestartChoices = { ...choices, rereadState: value };
    for (const { kind, name } of seen.values())
      if (kind === "state-changed" || kind === "state-write") changed = withChoice(changed, name);
    return changed;
  };
  const choose = ({ kind, name }: Question, answer: RestartAnswer): RestartChoices =>
    answer === "reread-state"
      ? withRereading(true)
      : withChoice(kind === "state-changed" && rereadState ? withRereading(false) : choices, name, answer);
  const visible = [...seen].filter(([, { kind }]) => rereadState || kind !== "state-write");
  return (
    <div class="restart-choices">
      {visible.length > 0 && (
        <p>The journal does not show what is safe. Answer each question, then preview.</p>
      )}
      {visible.map(([key, question]) => (
        <fieldset key={key}>
          <legend>
            <SafeText>{capitalize(question.reason)}</SafeText>
            {(question.count ?? 1) > 1 && <span> ({countNoun(question.count ?? 1, "time")})</span>}
          </legend>
          {question.answers.map((answer) => (
            <label key={answer}>
              <input
                type="radio"
                name={id + key}
                checked={
                  answer === "reread-state" ? rereadState : choices[answer]?.includes(question.name) === true
                }
                onChange={() => onChange(choose(question, answer))}
              />{" "}
              {LABELS[answer]} <span>{describeRestartAnswer(question.kind, answer)}</span>
            </label>
          ))}
        </fieldset>
      ))}
      {canReread && !visible.some(([, { answers }]) => answers.includes("reread-state")) && (
        <label>
          <input
            type="checkbox"
            checked={rereadState}
            onChange={() => onChange(withRereading(!rereadState))}
          />{" "}
          Reread state <span>{REREAD_STATE_HELP}</span>
        </label>
      )}
    </div>
  );
}

type StepToggleProps = RestartChoiceProps & {
  readonly step: Step;
  readonly name: string;
  /** The choices that would change the plan. */
  readonly offered: { readonly keep: boolean; readonly rerun: boolean };
};

/** Reruns a kept step, or keeps a failed one. A checked box stays after the preview has moved its step, so it can be cleared. */
export function RerunStepToggle({ step, name, offered, choices, onChange }: StepToggleProps): JSX.Element {
  return (
    <>
      {(["rerun", "keep"] as const).map((answer) => {
        const list = answer === "rerun" ? "repeatSteps" : answer;
        const isChosen = choices[list]?.includes(step) === true;
        const label = answer === "keep" && offered.keep ? "Keep failure" : LABELS[answer];
        return (
          (isChosen || offered[answer]) && (
            <label key={answer} class="step-toggle">
              <input
                type="checkbox"
                aria-label={`${label}: ${escapeLine(name)}`}
                checked={isChosen}
                onChange={() => onChange(withChoice(choices, step, isChosen ? undefined : list))}
              />{" "}
              {label}
            </label>
          )
        );
      })}
    </>
  );
}
