/** Reports a step whose function has succeeded with a result that cannot be stored, and how to continue without repeating it. */
import { type ErrorMessage, toSingleLine, truncateText, UNSTORED_RESULT_CODE } from "@holdfast/protocol";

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
  const command = `holdfast invocations complete-step ${invocationId} --command ${commandIndex} --value`;
  const problem = truncateText(toSingleLine(error.message), PROBLEM_LENGTH_MAX).replace(/\.$/, "");
  const message =
    `${problem}. The step has already run, and resuming would ${isAtMostOnce ? "fail it" : "run it again"}. ` +
    `Fix the cause, write the step's result to result.json, and run \`${command} @result.json\`.`;
  return { ...error, code: UNSTORED_RESULT_CODE, message };
}

/** Reports all unstored results among the errors of an attempt's steps, because each needs its own command. */
export function combineUnstoredResults(errors: readonly ErrorMessage[]): ErrorMessage | undefined {
  const unstored = errors.filter(({ code }) => code === UNSTORED_RESULT_CODE);
  return unstored[0] && { ...unstored[0], message: unstored.map(({ message }) => message).join("\n") };
}
