/**
 * The work whose cost grows with the size of a body. Each task is a pure function of the body and one argument, so it gives
 * the same result in any thread. A result must be cheap to pass between threads: bytes and a few values, never parsed JSON.
 */

import { digestInput } from "@holdfast/engine";
import type { ErrorCode, HoldfastError } from "@holdfast/protocol";

import type { TaskBody } from "../http/chunked-body.ts";
import { prepareInput, checkValue } from "./call-input.ts";
import { parseEventList } from "./event-list-parser.ts";
import { failureResponse } from "./failure-response.ts";
import { extractValue, inspectJson } from "./json-inspection.ts";
import { promiseResponse } from "./promise-response.ts";
import { readRejection } from "./rejection-body.ts";
import { isPlainStateValue, readRestateState, readStateChange } from "./state-edit-parser.ts";

const FUNCTIONS = {
  checkValue,
  digestInput,
  extractValue,
  failureResponse,
  inspectJson,
  isPlainStateValue,
  parseEventList,
  prepareInput,
  promiseResponse,
  readRejection,
  readRestateState,
  readStateChange,
};
type Tasks = typeof FUNCTIONS;

export type BodyTaskName = keyof Tasks;
export type BodyTaskArgument<Name extends BodyTaskName> = Parameters<Tasks[Name]>[1];
export type BodyTaskResult<Name extends BodyTaskName> = ReturnType<Tasks[Name]>;

const TASKS: {
  readonly [Name in BodyTaskName]: (
    body: Uint8Array,
    argument: BodyTaskArgument<Name>,
  ) => BodyTaskResult<Name>;
} = FUNCTIONS;

export type BodyTaskRequest<Name extends BodyTaskName = BodyTaskName> = {
  readonly name: Name;
  readonly body: TaskBody;
  readonly argument: BodyTaskArgument<Name>;
};

export type BodyTaskReply =
  | { readonly result: unknown }
  | {
      readonly rejection: { readonly code: ErrorCode } & Pick<
        HoldfastError,
        "message" | "redactedMessage" | "hint" | "details"
      >;
    };

export function runPayloadParseTask<Name extends BodyTaskName>({
  name,
  body,
  argument,
}: BodyTaskRequest<Name>): BodyTaskResult<Name> {
  return TASKS[name]("chunks" in body ? Buffer.concat(body.chunks) : body, argument);
}
