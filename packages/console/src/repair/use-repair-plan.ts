/** Plans a repair, and revises the plan whenever the operator answers a question. */
import type { BulkProgress, RepairAnswers, RepairSelection } from "@holdfast/client";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { useDryRun } from "../restart/use-dry-run.ts";
import { useSession } from "../session/session.ts";

export type RepairPlanState = {
  /** The last finished plan. It does not reflect `answers` while `isPending` is true, or if there is a `problem`. */
  readonly plan: BulkProgress | undefined;
  readonly problem: string | undefined;
  readonly isPending: boolean;
  readonly answers: RepairAnswers;
  readonly answer: (question: string, value: string) => void;
};

/** `selection` must not change. To plan another selection, mount the component again. */
export function useRepairPlan(selection: RepairSelection): RepairPlanState {
  const { invocations } = useSession().admin;
  const [answers, setAnswers] = useState<RepairAnswers>({});
  const previous = useRef<string>(undefined);
  const {
    result: plan,
    problem,
    isPending,
  } = useDryRun(answers, async () => {
    // A revision adds no invocations, so an answer applies only to those that the operator has seen.
    const source = previous.current === undefined ? selection : { plan: previous.current };
    let progress = await invocations.repair({ ...source, dryRun: true, answers });
    for await (progress of invocations.followBulk(progress));
    if (progress.stopped !== undefined) throw new Error(`the plan ended early: ${progress.stopped}`);
    previous.current = progress.id;
    return progress;
  });
  // An answer can remove other questions, and the server rejects a plan that still has their answers.
  const obsolete = isPending || problem !== undefined ? [] : (plan?.repair?.invalidAnswers ?? []);
  useLayoutEffect(() => {
    if (obsolete.length > 0)
      setAnswers(Object.fromEntries(Object.entries(answers).filter(([id]) => !obsolete.includes(id))));
  }, [plan, isPending]);
  return {
    plan,
    problem,
    isPending: isPending || obsolete.length > 0,
    answers,
    answer: (question, value) => setAnswers((last) => ({ ...last, [question]: value })),
  };
}
