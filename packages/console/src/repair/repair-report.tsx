/** The parts of a repair's report: the planned work, the questions, and the invocations that are left unchanged. */
import type {
  RepairAnswers,
  RepairGroup,
  RepairOmission,
  RepairQuestion,
  RepairReport,
  RepairWork,
} from "@holdfast/client";
import { capitalize, countNoun } from "@holdfast/protocol";
import { CopyableCommand, formatCount, hrefTo, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useId, useRef } from "preact/hooks";

import { restartSentence } from "../restart/restart-text.ts";

const ANSWER_LABELS: Readonly<Record<string, string>> = {
  rerun: "Run again",
  "reread-state": "Reread state",
};
const OMISSION_LABELS: Readonly<Record<RepairOmission["kind"], string>> = {
  excluded: "No repair needed",
  paused: "Paused by an operator",
  skipped: "Skipped",
  waiting: "Waiting for an earlier call",
  manual: "Manual repair needed",
  new: "Changed after the plan",
};

export function RepairWorkList({ work }: { readonly work: readonly RepairWork[] }): JSX.Element {
  return (
    <ul class="lines" aria-label="Planned work">
      {work.map((group, index) => (
        <li key={index}>
          <b>
            {capitalize(group.action)} {countNoun(group.count, "invocation")}
          </b>{" "}
          of <SafeText>{group.handler}</SafeText>
          <span class="more">
            <SafeText>{group.error}</SafeText>
          </span>
          <Examples group={group} />
        </li>
      ))}
    </ul>
  );
}

type QuestionsProps = {
  readonly questions: readonly RepairQuestion[];
  readonly answers: RepairAnswers;
  readonly onAnswer: (question: string, value: string) => void;
};

export function RepairQuestions({ questions, answers, onAnswer }: QuestionsProps): JSX.Element {
  const name = useId();
  // The server lists answered questions last. Keep the first order, so that an answer does not move its question.
  const order = useRef(new Set<string>()).current;
  for (const { id } of questions) order.add(id);
  const ordered = [...order].flatMap((id) => questions.filter((question) => question.id === id));
  return (
    <>
      {ordered.length > 0 && <h3>Questions</h3>}
      {ordered.map((question) => (
        <fieldset key={question.id} class={question.id in answers ? "notice" : "notice retry"}>
          <legend>
            <QuestionText question={question} />
          </legend>
          <Examples group={question} />
          {question.answers.map(({ value, description }) => (
            <label key={value}>
              <input
                type="radio"
                name={name + question.id}
                checked={answers[question.id] === value}
                onChange={() => onAnswer(question.id, value)}
              />
              <span>
                <b>{answerLabel(question, value)}</b> <SafeText>{restartSentence(description)}</SafeText>
              </span>
            </label>
          ))}
        </fieldset>
      ))}
    </>
  );
}

function answerLabel({ kind }: RepairQuestion, value: string): string {
  // A successful restart does not reach the error handling, so that work does not run again.
  if (kind === "after-failure" && value === "rerun") return "Discard";
  return ANSWER_LABELS[value] ?? capitalize(value);
}

function QuestionText({ question }: { readonly question: RepairQuestion }): JSX.Element {
  const { count, handler, step, text } = question;
  return (
    <>
      <b>
        {countNoun(count, "invocation")} of{" "}
        <SafeText>{step === undefined ? handler : `${handler}, ${step}`}</SafeText>
      </b>{" "}
      <span class="repair-question-text">
        <SafeText>{restartSentence(text)}</SafeText>
      </span>
    </>
  );
}

type HeadingProps = { readonly heading?: "h2" | "h3" };

type OmissionsProps = HeadingProps & {
  readonly omitted: readonly RepairOmission[];
  /** The open questions, if they are not shown elsewhere. */
  readonly questions?: readonly RepairQuestion[];
};

export function RepairOmissions({
  omitted,
  questions = [],
  heading: Heading = "h3",
}: OmissionsProps): JSX.Element | null {
  if (omitted.length + questions.length === 0) return null;
  return (
    <>
      <Heading>Left unchanged</Heading>
      <ul class="lines" aria-label="Left unchanged">
        {questions.map((question) => (
          <li key={question.id}>
            <b>Open question:</b> <QuestionText question={question} />
            <Examples group={question} />
          </li>
        ))}
        {omitted.map((group, index) => (
          <li key={index}>
            <b>
              {OMISSION_LABELS[group.kind]}: {countNoun(group.count, "invocation")}
            </b>
            <span class="more">
              <SafeText>{restartSentence(group.reason)}</SafeText>
            </span>
            <Examples group={group} />
            {group.command !== undefined && <CopyableCommand command={group.command} />}
          </li>
        ))}
      </ul>
    </>
  );
}

/** Shows what a finished repair has left. */
export function RepairRemainder({
  report,
  ...props
}: HeadingProps & { readonly report: RepairReport }): JSX.Element {
  const open = report.questions.filter(({ answer }) => answer === undefined);
  return <RepairOmissions omitted={report.omitted} questions={open} {...props} />;
}

function Examples({ group: { count, examples } }: { readonly group: RepairGroup }): JSX.Element {
  return (
    <span class="more repair-examples">
      {examples.map(({ id, key }) => (
        // A link in the same tab would close the dialog, and discard the answers. The opener passes on the token.
        <a
          key={id}
          href={hrefTo(["invocations", id])}
          target="_blank"
          rel="opener"
          title="Opens in a new tab"
        >
          <SafeText>{key === undefined ? id : `${key} · ${id}`}</SafeText>
        </a>
      ))}
      {count > examples.length && <span>and {formatCount(count - examples.length)} more</span>}
    </span>
  );
}
