/** Answers the questions about lost commits, as docs/guides/transactions.md describes. */
import assert from "node:assert/strict";

import type { AdminClient, CommitQuestionInfo } from "@holdfast/client";

import type { Operator } from "../operator.ts";
import type { Scenario } from "../scenario.ts";
import type { RestorableApplication } from "./application.ts";
import type { Ledger } from "./ledger.ts";

/** Returns "new", the ID of the lost commit to reuse, or "resume" to be asked again. */
export type AnswerPolicy = (question: CommitQuestionInfo) => string;

/** Reads from the evidence what the transaction would book, and looks for that entry in the ledger. */
export function truthfulAnswers(
  ledger: Ledger,
  applications: readonly RestorableApplication[],
): AnswerPolicy {
  return ({ step, evidence = "", lost }) => {
    const [subject] = applications.flatMap((application) => application.subjectIn(evidence) ?? []);
    assert.ok(subject !== undefined, `The evidence of ${step} does not identify its subject: ${evidence}`);
    const [entry] = ledger.entries(step.slice(step.lastIndexOf("/") + 1), subject);
    if (entry === undefined) return "new";
    // A question from a backup does not list the commits that followed the backup.
    return lost.find(({ result }) => result === String(entry))?.id ?? "resume";
  };
}

/** Answers the invocations that have a question, and repairs those that have exhausted their retries. Returns the answers. */
export async function continuePausedInvocations(
  scenario: Scenario,
  { invocations }: AdminClient,
  operator: Operator,
  policy: AnswerPolicy,
): Promise<string[]> {
  const answers: string[] = [];
  for await (const { id } of invocations.each({ status: ["paused"] })) {
    const { commitQuestion } = await invocations.get(id);
    if (commitQuestion === undefined) {
      await operator.repair({ ids: [id] });
      continue;
    }
    const answer = policy(commitQuestion);
    scenario.trace(`operator: answer ${answer} for ${id}`, commitQuestion);
    await (answer === "resume" ? invocations.resume(id) : invocations.act(id, "resolve-commit", { answer }));
    answers.push(answer);
  }
  return answers;
}
