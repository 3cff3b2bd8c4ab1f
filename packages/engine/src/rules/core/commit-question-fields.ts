/** Stores a handler's question about lost commits, and the answers, until the invocation completes. */
import type { CommitQuestion } from "@holdfast/protocol";

import type { InvocationExtras, Invocation } from "../../rows.ts";
import { setExtras } from "./apply-context.ts";

export function setCommitQuestion(
  row: Invocation,
  question: CommitQuestion,
  commitAnswers: InvocationExtras["commitAnswers"],
  commitTimeline: InvocationExtras["commitTimeline"],
): void {
  setExtras(row, { commitQuestion: { ...question, attempt: row.attempt }, commitAnswers, commitTimeline });
}

export function closeCommitQuestion(
  row: Invocation,
  commitAnswers: NonNullable<InvocationExtras["commitAnswers"]>,
): void {
  setExtras(row, { commitQuestion: undefined, commitAnswers });
}

export function clearCommitQuestions(row: Invocation): void {
  if ((row.extras?.commitQuestion ?? row.extras?.commitAnswers) !== undefined)
    setExtras(row, { commitQuestion: undefined, commitAnswers: undefined, commitTimeline: undefined });
}
