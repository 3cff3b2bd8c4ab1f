/** Reports a step whose function has succeeded with a result that cannot be stored, and how to continue without repeating it. */
import {
  type ErrorMessage,
  shellQuote,
  toSingleLine,
  truncateText,
  UNSTORED_RESULT_CODE,
} from "@holdfast/protocol";

/** Leaves room for the advice in a log line, in characters. */
const PROBLEM_LENGTH_MAX = 400;
/** The server truncates long error messages, so larger data is not offered. */
const DATA_BYTES_MAX = 8_000;
/** Bounds the work for a result that refers to a large object graph, such as a connection. */
const DATA_VALUES_MAX = 2_000;

type UnstoredResult = {
  readonly invocationId: string;
  readonly commandIndex: number;
  readonly isAtMostOnce: boolean;
  readonly value: unknown;
  /** Encodes a value as the step's result. The codec therefore protects the offered data like a recorded result. */
  readonly encode: (value: unknown) => Uint8Array;
};

/** Adds the advice to the encoder's error. The data is on a second line, which logs omit. */
export function unstoredResultError(error: ErrorMessage, result: UnstoredResult): ErrorMessage {
  const { invocationId, commandIndex, isAtMostOnce } = result;
  const command = `holdfast invocations complete-step ${invocationId} --command ${commandIndex} --value`;
  const problem = truncateText(toSingleLine(error.message), PROBLEM_LENGTH_MAX).replace(/\.$/, "");
  let message =
    `${problem}. The step has already run, and resuming would ${isAtMostOnce ? "fail it" : "run it again"}. ` +
    `Fix the cause, write the step's result to result.json, and run \`${command} @result.json\`.`;
  const data = encodePublicData(result);
  if (data !== undefined)
    message +=
      ` To see the data that the step returned, run \`holdfast invocations describe ${invocationId}\`.\n` +
      "This command supplies that data, without methods, accessors and private fields. Use it if the handler expects this form:\n" +
      `${command} ${shellQuote(data)}`;
  return { ...error, code: UNSTORED_RESULT_CODE, message };
}

/** Reports all unstored results among the errors of an attempt's steps, because each needs its own command. */
export function combineUnstoredResults(errors: readonly ErrorMessage[]): ErrorMessage | undefined {
  const unstored = errors.filter(({ code }) => code === UNSTORED_RESULT_CODE);
  return unstored[0] && { ...unstored[0], message: unstored.map(({ message }) => message).join("\n") };
}

/** Returns the JSON for `--value`, or undefined if the result has no data that a command line can hold. */
function encodePublicData({ value, encode }: UnstoredResult): string | undefined {
  try {
    const data = copyPublicData(value, [], { remaining: DATA_VALUES_MAX });
    if (data === undefined) return undefined;
    const bytes = encode(data);
    if (bytes.length > DATA_BYTES_MAX) return undefined;
    const json = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    JSON.parse(json);
    return json;
  } catch {
    // The data is too large, a getter or the codec threw, or the codec does not write JSON.
    return undefined;
  }
}

/** Copies the parts of a value that can be stored. The copy can be incomplete, so only an operator may decide to use it. */
function copyPublicData(
  value: unknown,
  ancestors: readonly object[],
  budget: { remaining: number },
): unknown {
  if (--budget.remaining < 0) throw new RangeError("the result has too many values");
  if (typeof value === "function" || typeof value === "symbol") return undefined;
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return value;
  if ([Date, URL, RegExp, Error, ArrayBuffer].some((type) => value instanceof type)) return value;
  if (ancestors.includes(value)) return undefined;
  const copy = (item: unknown): unknown => copyPublicData(item, [...ancestors, value], budget);
  const toJson: unknown = Reflect.get(value, "toJSON");
  if (typeof toJson === "function") return copy(toJson.call(value));
  if (Array.isArray(value)) return Array.from(value, copy);
  if (value instanceof Set) return new Set(Array.from(value, copy));
  if (value instanceof Map) return new Map(Array.from(value, ([key, item]) => [copy(key), copy(item)]));
  const fields = Object.entries(value).map(([key, item]) => [key, copy(item)] as const);
  const isOpaque = fields.length === 0 && Object.getPrototypeOf(value) !== Object.prototype;
  return isOpaque ? undefined : Object.fromEntries(fields);
}
