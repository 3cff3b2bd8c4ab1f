/** Plans the restart of one invocation in a repair, and translates the operator's answers into the planner's choices. */

import {
  type RepairAnswers,
  restartRowKey,
  type RestartRow,
  type RestartRowQuestion,
} from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { type BulkItemResult, runBulkSlice } from "../bulk/bulk-slice.ts";
import { REPAIR_RESTART } from "../bulk/repair-order.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import {
  answerTo,
  type CaseQuestion,
  type QuestionSubject,
  restartRowQuestion,
  sharedAnswers,
  SKIP_ANSWER,
} from "./repair-questions.ts";

export type RestartReviewResult = {
  /** The request with the choices that the answers stand for. */
  readonly request: ActionRequest;
  /** The answered questions, and those that are open after these answers. */
  readonly questions: readonly CaseQuestion[];
  /** The preview of `request`. */
  readonly preview: BulkItemResult;
};

/**
 * An answer can raise or remove questions, so the restart is planned again until no new answer applies. A question counts as
 * answered only by its own ID, even if the choice for another question has closed it in the planner.
 */
export async function reviewRestart(
  engine: EngineAccess,
  subject: QuestionSubject & { readonly id: string },
  answers: RepairAnswers,
  replaysId: string,
): Promise<RestartReviewResult> {
  const answered: CaseQuestion[] = [];
  const covered = new Set<string>();
  const choices = new Map<string | number, string>();
  for (let request = REPAIR_RESTART; ;) {
    const previews = await runBulkSlice(engine, {
      ids: [subject.id],
      request: { ...request, dryRun: true },
      replaysId,
    });
    const preview = previews.get(subject.id) ?? {};
    const open: CaseQuestion[] = [];
    const coveredBefore = covered.size;
    for (const row of preview.table?.rows ?? []) {
      const identityOf = ({ kind }: RestartRowQuestion): string => `${restartRowKey(row)} ${kind}`;
      const [first, ...others] = nextQuestions(row, (each) => covered.has(identityOf(each)));
      if (first === undefined) continue;
      const question = restartRowQuestion(subject, row, [first, ...others]);
      const answer = answerTo(question, answers);
      (answer === undefined ? open : answered).push(question);
      if (answer === undefined) continue;
      for (const each of [first, ...others]) covered.add(identityOf(each));
      if (answer === "reread-state") request = { ...request, rereadState: true };
      else choices.set(row.commandIndex ?? row.selector ?? row.name, answer);
    }
    if (covered.size === coveredBefore || [...choices.values()].includes(SKIP_ANSWER))
      return { request, questions: [...answered, ...open], preview };
    const named = (answer: string): Array<string | number> =>
      [...choices.keys()].filter((name) => choices.get(name) === answer);
    request = { ...request, keep: named("keep"), rerun: named("rerun") };
  }
}

/** Returns the unanswered questions of a row that one answer can settle. A question without any answer rejects the restart. */
function nextQuestions(
  { questions }: RestartRow,
  isAnswered: (question: RestartRowQuestion) => boolean,
): readonly RestartRowQuestion[] {
  const pending = questions.filter(
    (each) => each.needsReread !== true && each.answers.length > 0 && !isAnswered(each),
  );
  return sharedAnswers(pending).length > 0 ? pending : pending.slice(0, 1);
}
