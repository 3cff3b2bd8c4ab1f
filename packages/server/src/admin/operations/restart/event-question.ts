/** Lists and answers the question with which a repaired invocation pauses if it finds an event that may belong to undone work. */
import { openEventQuestion, type DocumentChange, type Invocation } from "@holdfast/engine";
import type { RestartQuestion, RestartRow } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import { rejectionToError } from "../../../ingress/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { RECEIVED_EVENT_PREFIX, type MessageAnswer } from "./message-questions.ts";

/** Returns the question in the form that a plan would give it, unless the invocation is not paused with one. */
export function pendingEventQuestion(
  row: Readonly<Invocation>,
): { readonly question: RestartQuestion; readonly row: RestartRow } | undefined {
  const open = openEventQuestion(row);
  if (open === undefined) return undefined;
  const name = RECEIVED_EVENT_PREFIX + open.event;
  const reason = truncateForList(
    `event \`${open.event}\` arrived before the restart, and may be a response to the undone execution of ${open.labels.join(" or ")}. It cannot be a response to the new one`,
  );
  const asked = { kind: "old-signal", reason, answers: ["keep", "rerun"] } as const;
  const questions = [{ ...asked, isOpen: true }];
  return {
    question: { invocationId: row.id, commandIndex: 0, name, ...asked },
    row: { name, selector: name, depth: 0, position: 0, actions: {}, changes: [], questions },
  };
}

/** Stores the answer and resumes the invocation. `name` is that of the question. Throws if the question is no longer open. */
export async function answerEventQuestion(
  engine: EngineAccess,
  id: string,
  name: string,
  answer: MessageAnswer,
  documents?: readonly DocumentChange[],
): Promise<void> {
  const event = name.slice(RECEIVED_EVENT_PREFIX.length);
  const outcome = await engine.propose({ kind: "answer-event-question", id, event, answer }, documents);
  if (!outcome.ok) throw rejectionToError(outcome, { invocationId: id });
}
