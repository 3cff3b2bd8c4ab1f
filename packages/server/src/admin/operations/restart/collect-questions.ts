/**
 * Finds all questions of a restart in one request. An answer can raise a question or make one irrelevant, so the restart is
 * also planned with other answers: at most once for each kind of question.
 */
import type { PausableWork } from "@holdfast/engine";
import type { RestartChoices } from "@holdfast/protocol";

import { UnsafeRestart } from "../journal/command-history.ts";
import { groupOfMessage } from "./message-questions.ts";
import { narrowRestartAnswers, RestartAnswers, stepsNamedInRestart } from "./operator-choices.ts";

type Planner<Plan> = (choices: RestartAnswers) => PausableWork<Plan>;
type Attempt<Plan> = { readonly choices: RestartAnswers; readonly plan: Plan | UnsafeRestart };

/** Returns the plan for the operator's answers. It must not be applied if `choices` has open questions. */
export function* planWithAllQuestions<Plan>(
  planner: Planner<Plan>,
  requested: RestartAnswers,
): PausableWork<Attempt<Plan>> {
  const { given, takesAll, rootId } = requested;
  const planWith = (choices: RestartChoices): PausableWork<Attempt<Plan>> =>
    planWithFollowUps(planner, new RestartAnswers(choices, takesAll, rootId));
  let attempt = yield* planWithFollowUps(planner, requested);
  const narrowed = narrowRestartAnswers(given, requested.table.build());
  if (narrowed !== undefined) attempt = yield* planWith({ ...given, ...narrowed });
  const { unused } = attempt.choices;
  const hasAppliedChoice =
    given.others !== undefined || stepsNamedInRestart(given).some((name) => !unused.has(name));
  if (unused.size === 0 || !hasAppliedChoice) return attempt;
  // The answer to a question that another choice has made irrelevant is not a misspelled name.
  const { choices: unanswered } = yield* planWith({
    rereadState: given.rereadState === true,
    isRepair: given.isRepair === true,
  });
  for (const { name, selector = name, questions } of unanswered.table.build().rows)
    if (questions.length > 0)
      for (const each of [name, selector, groupOfMessage(name) ?? name]) unused.delete(each);
  return attempt;
}

function* planWithFollowUps<Plan>(
  planner: Planner<Plan>,
  choices: RestartAnswers,
): PausableWork<Attempt<Plan>> {
  const { given, takesAll, rootId } = choices;
  const plan = yield* tryPlan(planner, choices);
  const kinds = choices.questions.filter(({ answers }) => answers.length > 1).map(({ kind }) => kind);
  for (const kind of new Set(kinds)) {
    const assumed = kind === "state-changed" ? { ...given, rereadState: true } : given;
    const alternative = new RestartAnswers(assumed, takesAll, rootId, kind);
    yield* tryPlan(planner, alternative);
    choices.addFollowUps(alternative);
  }
  return { choices, plan };
}

function* tryPlan<Plan>(planner: Planner<Plan>, choices: RestartAnswers): PausableWork<Plan | UnsafeRestart> {
  try {
    return yield* planner(choices);
  } catch (error) {
    if (error instanceof UnsafeRestart) return error;
    throw error;
  }
}
