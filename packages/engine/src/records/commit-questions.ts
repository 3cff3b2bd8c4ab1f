/**
 * Stores an SDK's question about the commits that a restore lost, and an operator's answer. Both apply only to the timeline of the
 * question, because another restore loses commits that the question did not list.
 */
import {
  COMMIT_ANSWER_ALL_NEW,
  COMMIT_ANSWER_NEW,
  type CommitQuestion,
  type ErrorMessage,
} from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { OperatorRecords } from "../log-record.ts";
import { readRestoreHistory } from "../restore-history.ts";
import type { Invocation, InvocationExtras } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { setCommitQuestion, closeCommitQuestion } from "../rules/core/commit-question-fields.ts";
import { rejectCompleted, rejectNoSuchCall, rejectRecord } from "../rules/core/rejections.ts";
import type { Tables } from "../tables/tables.ts";
import { resumeInvocation } from "./pause-resume.ts";

/** An answer is needed only until its transaction has committed. If it is dropped earlier, the SDK asks again. */
const ANSWERS_MAX = 100;
const COMMIT_ID = /^[0-9a-f-]{36}$/;

export function storeCommitQuestion(tables: Tables, row: Invocation, { commitQuestion }: ErrorMessage): void {
  if (commitQuestion === undefined || !tables.hasBehavior("origins")) return;
  setCommitQuestion(row, commitQuestion, currentCommitAnswers(tables, row), currentTimeline(tables));
}

/** Returns the answers that were given since the last restore. */
export function currentCommitAnswers(
  tables: Tables,
  { extras }: Readonly<Invocation>,
): InvocationExtras["commitAnswers"] {
  return extras?.commitAnswers && extras.commitTimeline === currentTimeline(tables)
    ? extras.commitAnswers
    : undefined;
}

function currentTimeline(tables: Tables): number | undefined {
  return readRestoreHistory(tables)?.timeline;
}

/** Returns the question that has paused the invocation, if any. */
export function openCommitQuestion({
  status,
  attempt,
  extras,
}: Readonly<Invocation>): CommitQuestion | undefined {
  const question = extras?.commitQuestion;
  return status === "paused" && question?.attempt === attempt ? question : undefined;
}

export function answerCommitQuestion(
  context: ApplyContext,
  record: OperatorRecords["resolve-commit"],
): ApplyOutcome {
  const outcome = previewCommitAnswer(context.tables, record);
  if (!outcome.ok) return outcome;
  const { id, fingerprint, answer } = record;
  const row = context.tables.invocations.edit(id);
  const answers = [...(row.extras?.commitAnswers ?? []), [fingerprint, answer] as const];
  // A question from before the last restore stays unanswered, so the SDK asks again.
  if (row.extras?.commitTimeline === currentTimeline(context.tables))
    closeCommitQuestion(row, answers.slice(-ANSWERS_MAX));
  return resumeInvocation(context, { kind: "resume", id, deployment: undefined });
}

export function previewCommitAnswer(
  tables: Tables,
  { id, fingerprint, answer }: OperatorRecords["resolve-commit"],
): ApplyOutcome {
  const row = tables.invocations.get(id);
  if (row === undefined) return rejectNoSuchCall(id);
  if (row.status === "completed") return rejectCompleted(id);
  const question = openCommitQuestion(row);
  if (question?.fingerprint !== fingerprint)
    return rejectRecord(
      "no-commit-question",
      `The invocation ${id} is not paused by a question about lost commits`,
    );
  const answers = [COMMIT_ANSWER_NEW, COMMIT_ANSWER_ALL_NEW, ...question.lost.map((commit) => commit.id)];
  // The SDK asks again if an unlisted ID is not that of a lost commit.
  return answers.includes(answer) || (question.hasMore && COMMIT_ID.test(answer))
    ? { ok: true }
    : rejectRecord("request-invalid", `The answer must be one of ${answers.join(", ")}`);
}
