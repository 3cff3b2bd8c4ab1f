/** Prints a question about lost commits, with the command for each answer. */
import {
  COMMIT_ANSWER_ALL_NEW,
  COMMIT_ANSWER_NEW,
  COMMIT_QUESTION_TEXT as TEXT,
  escapeLine,
  resolveCommitCommand,
  type InvocationDetail,
} from "@holdfast/protocol";

import { formatTimeWithRelative } from "../output/format-time.ts";
import type { CliOutput } from "../output/output.ts";

export function showCommitQuestion(detail: InvocationDetail, out: CliOutput): void {
  if (detail.commitQuestion === undefined) return;
  const { step, evidence, lost, hasMore } = detail.commitQuestion;
  const offer = (text: string, command: string): void => {
    out.print(text);
    out.print(`  ${escapeLine(command)}`);
  };
  out.heading("Question about lost commits");
  out.print(TEXT.question);
  out.heading("Waiting transaction");
  out.fields([["Step", escapeLine(step)], ...evidenceFields(evidence)]);
  for (const commit of lost) {
    out.heading(`Lost commit ${escapeLine(commit.id)}`);
    out.fields([
      ["Step", escapeLine(commit.step)],
      ...evidenceFields(commit.evidence),
      ["Result", commit.isErased ? undefined : escapeLine(commit.result ?? TEXT.hidden)],
      ["Committed", formatTimeWithRelative(commit.committedAt, out.now)],
      ["Invocation", escapeLine(commit.invocationId)],
    ]);
    if (commit.isErased) offer(TEXT.erased, `holdfast invocations complete-step ${detail.id} --value JSON`);
    else offer(`If this is the same work: ${TEXT.same}`, resolveCommitCommand(detail, commit.id));
  }
  if (hasMore || lost.length === 0) out.print(`\n${hasMore ? TEXT.more : TEXT.none}`);
  out.heading("New work");
  offer(TEXT.new, resolveCommitCommand(detail, COMMIT_ANSWER_NEW));
  offer(TEXT.allNew, resolveCommitCommand(detail, COMMIT_ANSWER_ALL_NEW));
}

function evidenceFields(evidence: string = TEXT.hidden): Array<readonly [string, string]> {
  return evidence.split("\n").map((line, index) => [index === 0 ? "Received" : "", escapeLine(line)]);
}
