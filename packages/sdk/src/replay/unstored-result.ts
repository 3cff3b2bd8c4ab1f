/** Reports a step whose function has succeeded with a result that cannot be stored, and how to continue without repeating it. */
import {
  ErrorBehavior,
  type ErrorMessage,
  MessageType,
  toSingleLine,
  truncateText,
  UNSTORED_RESULT_CODE,
} from "@holdfast/protocol";

import { errorString } from "./error-conversion.ts";

/** Leaves room for the advice in a log line, in characters. */
const PROBLEM_LENGTH_MAX = 400;

type UnstoredResult = {
  readonly invocationId: string;
  readonly commandIndex: number;
  readonly isAtMostOnce: boolean;
};

/** Adds the advice to the encoder's error. The message must not quote the result, because errors reach viewers, logs and alerts. */
export function unstoredResultError(error: ErrorMessage, result: UnstoredResult): ErrorMessage {
  const { invocationId, commandIndex, isAtMostOnce } = result;
  const problem = toSentence(error.message);
  const message =
    `${problem}. The step has already run, and resuming would ${isAtMostOnce ? "fail it" : "run it again"}. ` +
    advice(invocationId, commandIndex);
  return { ...error, code: UNSTORED_RESULT_CODE, message };
}

/** Returns the error for code that has read an omitted result. */
export function omittedResultError(
  invocationId: string,
  { name, commandIndex }: { readonly name: string; readonly commandIndex: number },
  reason: string,
  isRepeated: boolean,
): ErrorMessage {
  const state = isRepeated
    ? "and resuming would run it again, with any concurrent step whose result is omitted."
    : "and does not run again, but the code reads its result.";
  return {
    type: MessageType.Error,
    code: UNSTORED_RESULT_CODE,
    message: `step ${JSON.stringify(name)}: ${reason}. The step has already run, ${state} ${advice(invocationId, commandIndex)}`,
    stacktrace: "",
    relatedCommandIndex: commandIndex,
    relatedCommandName: name,
    relatedCommandType: MessageType.Run,
    behavior: ErrorBehavior.Pause,
  };
}

export function summarizeProblem(cause: unknown): string {
  return toSentence(errorString(cause));
}

function toSentence(message: string): string {
  return truncateText(toSingleLine(message), PROBLEM_LENGTH_MAX).replace(/\.$/, "");
}

function advice(invocationId: string, commandIndex: number): string {
  const command = `holdfast invocations complete-step ${invocationId} --command ${commandIndex} --value`;
  return `Fix the cause, write the step's result to result.json, and run \`${command} @result.json\`.`;
}

/** Reports all unstored results among the errors of an attempt's steps, because each needs its own command. */
export function combineUnstoredResults(errors: readonly ErrorMessage[]): ErrorMessage | undefined {
  const unstored = errors.filter(({ code }) => code === UNSTORED_RESULT_CODE);
  return unstored[0] && { ...unstored[0], message: unstored.map(({ message }) => message).join("\n") };
}
