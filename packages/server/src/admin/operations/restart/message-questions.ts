/** Asks whether a message that may belong to undone work still applies. All messages of one name have the same answer. */
import type { RestartQuestion } from "@holdfast/protocol";

import type { RestartQuestionArgs } from "./step-decisions.ts";

export const RECEIVED_EVENT_PREFIX = "received event ";

export type MessageAnswer = "keep" | "rerun";

export type MessageQuestion = Pick<RestartQuestion, "name" | "commandIndex" | "reason" | "answers"> & {
  /** What a restart assumes with a warning. Without it, a restart asks, as a repair does. */
  readonly assumed: MessageAnswer | undefined;
  readonly warning?: string;
};

/** Returns the name that answers the questions about all events, or about all signals, if `name` is that of such a question. */
export function groupOfMessage(name: string): string | undefined {
  if (name.startsWith(RECEIVED_EVENT_PREFIX)) return "received events";
  return /^received (signal|awakeable) /.test(name) ? "received signals" : undefined;
}

export function askAboutMessage(
  { history, choices }: RestartQuestionArgs,
  { name, commandIndex, reason, answers, assumed, warning = reason }: MessageQuestion,
): MessageAnswer {
  const subject = { invocationId: history.row.id, commandIndex, name };
  const unnumbered = { ...subject, commandIndex: -1 };
  const general = choices.named({ ...unnumbered, name: groupOfMessage(name) ?? name });
  if (general !== undefined && answers.includes(general) && choices.named(unnumbered) === undefined) {
    choices.addToTable(subject, { kind: "old-signal", reason, answers, isOpen: false });
    return general;
  }
  return assumed === undefined
    ? choices.ask(subject, "old-signal", reason, answers)
    : choices.doubt(subject, { kind: "old-signal", reason, answers, assumed, warning });
}
