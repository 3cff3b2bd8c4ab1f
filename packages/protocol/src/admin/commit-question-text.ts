/** The wording of a question about lost commits, which the CLI and the console share. */

export const COMMIT_QUESTION_TEXT = {
  question:
    "This transaction may already have been committed in the period that the restore lost. Each lost commit had another input or " +
    "other results, or belongs to other work of the same caller or object. Compare them, check your database, and say whether it is the same work as one of them.",
  hidden: "(requires the operator role)",
  none: "The lost commits have expired, or other transactions have reused them. Check your database.",
  more: "More lost commits exist. To list them, use the query in docs/guides/transactions.md#find-the-remaining-lost-commits.",
  same: "The transaction returns this commit's result, and commits nothing.",
  erased: "The result of this commit was erased. If it is the same work, supply the step's result.",
  new: "The transaction commits. Other transactions can still ask about the lost commits.",
  allNew:
    "The transaction commits, and no transaction asks about these lost commits again, including any that are not shown. " +
    "Only a transaction with the same input and earlier results still reuses one.",
} as const;

/** `attempt` limits the answer to the question that the operator has seen. */
export function resolveCommitCommand(
  { id, attempt }: { readonly id: string; readonly attempt: number },
  answer: string,
): string {
  return `holdfast invocations resolve-commit ${id} --attempt ${attempt} --as ${answer}`;
}
