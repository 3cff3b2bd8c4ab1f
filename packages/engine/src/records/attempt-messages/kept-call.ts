/** Answers a call or send that a restart keeps. It never starts a callee, so its handler need not exist anymore. */
import {
  decodeBase64,
  MessageType,
  type CallCommand,
  type Failure,
  type OneWayCallCommand,
  type Result,
} from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { InheritedCall } from "../../rows.ts";
import { completeCommand } from "../../rules/journal.ts";
import { addWaiter } from "../../rules/waiters.ts";
import type { CommandContext } from "./context.ts";
import { joinRemoteCallee } from "./remote.ts";
import { openOperation } from "./steps.ts";

const CALLEE_REMOVED: Failure = {
  code: 404,
  message: "The restart kept this call, but its callee is no longer retained",
  metadata: [["holdfast.code", "invocation-not-found"]],
};

export function completeInheritedCall(
  { context, row }: CommandContext,
  command: CallCommand | OneWayCallCommand,
  id: string,
  stored: InheritedCall["result"],
): void {
  completeCommand(context, row, MessageType.CallInvocationIdCompletion, command.invocationIdCompletionId, {
    kind: "invocation-id",
    id,
  });
  if (command.type === MessageType.OneWayCall) return;
  const { completionId } = command;
  if (stored === undefined && joinRemoteCallee(context, row, completionId, id)) return;
  const callee = stored === undefined ? context.tables.invocations.get(id) : undefined;
  const result = callee === undefined ? toResult(stored ?? { failure: CALLEE_REMOVED }) : callee.result;
  if (result !== undefined)
    return completeCommand(context, row, MessageType.CallCompletion, completionId, result);
  openOperation(row, completionId, { kind: "call", detail: id, since: context.at, timer: "" });
  addWaiter(context.tables, id, { id: row.id, completionId, kind: "call" });
}

function toResult({ value = "", failure }: NonNullable<InheritedCall["result"]>): Result {
  if (failure !== undefined) return { kind: "failure", failure };
  return { kind: "value", value: must(decodeBase64(value), "result of a kept call") };
}
