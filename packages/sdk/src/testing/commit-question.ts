/** Lets a step ask a question about lost commits without a restore. */
import type { CommitQuestion } from "@holdfast/protocol";

import { CommitQuestionError } from "../replay/error-conversion.ts";

export function askCommitQuestion(question: CommitQuestion): never {
  throw new CommitQuestionError("this transaction may already have been committed", question);
}
