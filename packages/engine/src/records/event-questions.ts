/** Stores an operator's answer to the question whether an event still applies after an undo, and resumes the invocation. */
import type { ApplyOutcome } from "../effect.ts";
import type { AnswerEventQuestionRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectCompleted, rejectNoSuchCall, rejectRecord } from "../rules/core/rejections.ts";
import { openEventQuestion, storeEventAnswer } from "../rules/events/undone-events.ts";
import { resumeInvocation } from "./pause-resume.ts";

export function applyEventAnswer(
  context: ApplyContext,
  { id, event, answer }: AnswerEventQuestionRecord,
): ApplyOutcome {
  const known = context.tables.invocations.get(id);
  if (known === undefined) return rejectNoSuchCall(id);
  if (known.status === "completed") return rejectCompleted(id);
  if (openEventQuestion(known)?.event !== event)
    return rejectRecord(
      "invocation-not-paused",
      `The invocation ${id} is not paused by a question about the event "${event}"`,
    );
  storeEventAnswer(context.tables.invocations.edit(id), event, answer);
  return resumeInvocation(context, { kind: "resume", id, deployment: undefined });
}
