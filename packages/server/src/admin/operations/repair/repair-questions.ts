/** Words the questions of a repair, and gives equal cases the same ID. */

import { hashText } from "@holdfast/engine";
import {
  describeRestartAnswer,
  type FailureKind,
  failureKindText,
  type RepairAnswers,
  type RepairQuestion,
  type RestartRow,
  type RestartRowQuestion,
} from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";

export const SKIP_ANSWER = "skip";
const ID_DIGITS = 7;

/** The question of one invocation. */
export type CaseQuestion = Pick<RepairQuestion, "id" | "kind" | "handler" | "step" | "text" | "answers">;

export type QuestionSubject = {
  readonly handler: string;
  /**
   * The number of earlier restarts or resumptions that have not helped. It is part of a question's ID, so that a repeated command
   * does not answer for a failure that the operator has not seen.
   */
  readonly round: number;
};

/** The reasons to ask before an invocation resumes. */
export type ResumeDoubt = "unstored-result" | "manual-step" | "crash-loop" | "journal-mismatch";

type Wording = Pick<CaseQuestion, "kind" | "step" | "text" | "answers"> & { readonly skipAdvice?: string };

function questionOf({ handler, round }: QuestionSubject, wording: Wording, row = ""): CaseQuestion {
  const { skipAdvice, text, answers, ...rest } = wording;
  const identity = [handler, round, rest.kind, row, text.replaceAll(/inv_1\w+/g, ""), answers];
  const digits = hashText(JSON.stringify(identity)).toString(36).padStart(ID_DIGITS, "0").slice(-ID_DIGITS);
  const description = ["Leave these invocations unchanged.", skipAdvice ?? []].flat().join(" ");
  return {
    ...rest,
    id: `q${digits}`,
    handler,
    text: round === 0 ? text : `${text} An earlier attempt to repair this work did not succeed.`,
    answers: [...answers, { value: SKIP_ANSWER, description }],
  };
}

/** Returns the operator's answer, unless the question does not allow it. */
export function answerTo(question: CaseQuestion, answers: RepairAnswers): string | undefined {
  return question.answers.find(({ value }) => value === answers[question.id])?.value;
}

export function resumeQuestion(subject: QuestionSubject, kind: ResumeDoubt, step: string): CaseQuestion {
  const wordings: Readonly<Record<ResumeDoubt, readonly [text: string, resume: string, skipAdvice: string]>> =
    {
      "unstored-result": [
        `Step \`${truncateForList(step)}\` has already run, but its result was not stored.`,
        "If the error says so, the step runs again and repeats its side effects, or fails. Otherwise the invocation pauses again.",
        "To supply the result, run holdfast invocations complete-step.",
      ],
      "manual-step": [
        `An operator has supplied the result of a step, and may also have performed step \`${truncateForList(step)}\` manually.`,
        "The step has not been performed, and runs.",
        "To supply its result, run holdfast invocations complete-step.",
      ],
      "crash-loop": [
        "The invocation was paused because it was running when the server crashed repeatedly.",
        "The cause is fixed. Otherwise, the server may crash again.",
        "To end the invocation, run holdfast invocations kill.",
      ],
      "journal-mismatch": [
        "The code of the invocation's deployment could not replay its journal.",
        "That deployment now serves compatible code.",
        "To use another deployment, run holdfast invocations resume with --on.",
      ],
    };
  const [text, description, skipAdvice] = wordings[kind];
  return questionOf(subject, { kind, text, answers: [{ value: "resume", description }], skipAdvice });
}

const MOVE_ADVICE = "To continue one on the current code, run holdfast invocations move ID --resume.";

export function rolledBackQuestion(subject: QuestionSubject, deployment: string): CaseQuestion {
  return questionOf(subject, {
    kind: "rolled-back",
    text: `The invocation would continue on the deployment ${deployment}, which was rolled back.`,
    answers: [{ value: "resume", description: "The rolled-back code is safe for this work, and runs." }],
    skipAdvice: `${MOVE_ADVICE} To end it, run holdfast invocations cancel ID. If it is backing off, it keeps retrying there until then.`,
  });
}

export function olderDeploymentQuestion(subject: QuestionSubject, deployment: string): CaseQuestion {
  return questionOf(subject, {
    kind: "older-deployment",
    text: `The invocation would continue on the deployment ${deployment}, which does not have the fixes of newer releases.`,
    answers: [{ value: "resume", description: "The cause was not in that code, and is fixed." }],
    skipAdvice: MOVE_ADVICE,
  });
}

const CANCEL_ADVICE = "To exclude a failure from later repairs, cancel it.";

export function expectedFailureQuestion(subject: QuestionSubject, failure: FailureKind): CaseQuestion {
  return questionOf(subject, {
    kind: "expected-failure",
    text: `This failure is marked as expected: ${truncateForList(failureKindText(failure))}.`,
    answers: [{ value: "restart", description: "The work is still wanted, and runs again." }],
    skipAdvice: CANCEL_ADVICE,
  });
}

/** `callee` is the "service/handler" whose key has the later call, unless that is the invocation's own key. */
export function laterCallQuestion(
  subject: QuestionSubject,
  callee: string | undefined,
  isFound: boolean,
): CaseQuestion {
  const fact = isFound
    ? "has succeeded, or would run before the restart."
    : "may have succeeded. Holdfast cannot tell, because it no longer retains all later calls of that service.";
  return questionOf(subject, {
    kind: "later-call",
    text:
      callee === undefined
        ? `A later call to the same key ${fact}`
        : `The restart would call ${callee} again. A later call to that key ${fact}`,
    answers: [
      {
        value: "restart",
        description: `The work is still wanted, and may follow ${isFound ? "the" : "any"} later call.`,
      },
    ],
    skipAdvice: CANCEL_ADVICE,
  });
}

/** For `callee`, see `laterCallQuestion`. */
export function callOrderQuestion(subject: QuestionSubject, callee: string | undefined): CaseQuestion {
  return questionOf(subject, {
    kind: "call-order",
    text: `Several restarts call ${callee === undefined ? "this key" : `the same key of ${callee}`}, and can reach it in another order than their originals did.`,
    answers: [{ value: "restart", description: "The order of these calls does not matter." }],
    skipAdvice: "To keep the order, repair them one at a time by ID, starting with the oldest.",
  });
}

/** `caller` is the "service/handler" whose restart needs the result of this invocation. */
export function calleeFirstQuestion(subject: QuestionSubject, caller: string): CaseQuestion {
  return questionOf(subject, {
    kind: "callee-first",
    text: `A failed invocation of ${caller} calls this one with a key, and would receive the same failure again.`,
    answers: [
      {
        value: "restart",
        description: "It may run before its caller repeats any earlier step. Repair the caller afterward.",
      },
    ],
  });
}

/** Combines questions of the planner that concern one row, and thus have one answer. */
export function restartRowQuestion(
  subject: QuestionSubject,
  { name, selector = name, handler = subject.handler, commandIndex }: RestartRow,
  questions: readonly [RestartRowQuestion, ...RestartRowQuestion[]],
): CaseQuestion {
  const location = [
    ...(handler === subject.handler ? [] : [`the callee ${handler}`]),
    ...(commandIndex === undefined ? [] : [`command ${commandIndex}`]),
  ];
  const sentences = [
    ...questions.map(({ reason }) => `${reason.charAt(0).toUpperCase()}${reason.slice(1)}.`),
    ...(location.length === 0 ? [] : [`This concerns ${location.join(", ")}.`]),
  ];
  const answers = sharedAnswers(questions).map((value) => ({
    value,
    description: [...new Set(questions.map(({ kind }) => describeRestartAnswer(kind, value)))].join(" "),
  }));
  const skipAdvice = "For other choices, such as --undone, run holdfast invocations restart.";
  const wording = { kind: questions[0].kind, step: name, text: sentences.join(" "), answers, skipAdvice };
  return questionOf(subject, wording, selector);
}

/** Words the question with which a restart has paused. Its ID differs from that of the same question in a plan. */
export function pausedRestartQuestion(
  { handler, round }: QuestionSubject,
  row: RestartRow,
): CaseQuestion | undefined {
  const [question] = row.questions;
  const selector = `paused ${round} ${row.name}`;
  return question && restartRowQuestion({ handler, round: 0 }, { ...row, selector }, [question]);
}

export function sharedAnswers(questions: readonly RestartRowQuestion[]): RestartRowQuestion["answers"] {
  const { answers = [] } = questions[0] ?? {};
  return answers.filter((answer) => questions.every((each) => each.answers.includes(answer)));
}
