/** The state commands. A write takes effect when its entry is appended, regardless of how the attempt ends. */
import {
  MessageType,
  type ClearStateCommand,
  type GetLazyStateCommand,
  type GetLazyStateKeysCommand,
  type SetStateCommand,
} from "@holdfast/protocol";

import type { Invocation, ObjectRow } from "../../rows.ts";
import type { ApplyContext, Rejection } from "../../rules/core/apply-context.ts";
import { editObject } from "../../rules/dispatch/object-locks.ts";
import { completeCommand } from "../../rules/journal/journal.ts";
import { dropInheritedValue, visibleState } from "../../rules/restarts/inherited-state.ts";
import { clearLists } from "../../rules/streams/state-lists.ts";
import { compareCodeUnits } from "../../tables/key-order.ts";
import { toObjectKey } from "../../tables/tables.ts";
import type { CommandContext } from "./command-context.ts";
import { rejectReusedId } from "./steps.ts";

export function checkStateRead(row: Invocation): Rejection | undefined {
  if (row.target.kind !== "plain") return undefined;
  return {
    code: "state-not-allowed",
    message: `"${row.target.service}" is a plain service and has no state`,
  };
}

export function checkStateWrite(row: Invocation): Rejection | undefined {
  if (row.target.kind === "exclusive" || row.target.kind === "run") return undefined;
  const { service, handler } = row.target;
  return {
    code: "state-not-allowed",
    message: `${service}/${handler} is a ${row.target.kind} handler and cannot write state; only exclusive handlers and a workflow's run can`,
  };
}

function edit(context: ApplyContext, row: Invocation): ObjectRow {
  return editObject(context.tables, row.target);
}

export function setState(
  attempt: CommandContext,
  command: SetStateCommand,
  record: () => void,
): Rejection | undefined {
  const { context, row } = attempt;
  const { stateValueBytesMax, stateBytesMax } = context.tables.settings;
  const rejection = checkStateWrite(row);
  if (rejection !== undefined) return rejection;
  if (command.value.length > stateValueBytesMax) {
    return {
      code: "message-too-large",
      message: `State "${command.key}" has ${command.value.length} bytes; the limit stateValueBytesMax is ${stateValueBytesMax}`,
    };
  }
  const object = edit(context, row);
  const replaced = object.state.get(command.key);
  const grownBy = command.value.length - (replaced?.length ?? -command.key.length);
  if (object.stateBytes + grownBy > stateBytesMax) {
    return {
      code: "message-too-large",
      message: `State of ${row.target.service}/${row.target.key} would have ${object.stateBytes + grownBy} bytes; the limit stateBytesMax is ${stateBytesMax}`,
    };
  }
  record();
  dropInheritedValue(row, command.key);
  object.state.set(command.key, command.value);
  object.stateBytes += grownBy;
  object.stateVersion += 1;
  return undefined;
}

export function clearState(
  attempt: CommandContext,
  command: ClearStateCommand,
  record: () => void,
): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = checkStateWrite(row);
  if (rejection !== undefined) return rejection;
  record();
  dropInheritedValue(row, command.key);
  const object = edit(context, row);
  if (clearLists(context, object, command.key)) object.stateVersion += 1;
  const removed = object.state.get(command.key);
  if (removed === undefined) return undefined;
  object.state.delete(command.key);
  object.stateBytes -= removed.length + command.key.length;
  object.stateVersion += 1;
  return undefined;
}

export function clearAllState(
  attempt: CommandContext,
  _command: unknown,
  record: () => void,
): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = checkStateWrite(row);
  if (rejection !== undefined) return rejection;
  record();
  dropInheritedValue(row);
  const object = edit(context, row);
  if (!clearLists(context, object) && object.state.size === 0) return undefined;
  object.state.clear();
  object.stateBytes = 0;
  object.stateVersion += 1;
  return undefined;
}

function readState({ context, row }: CommandContext): ReadonlyMap<string, Uint8Array> | undefined {
  return visibleState(row, context.tables.objects.get(toObjectKey(row.target))?.state);
}

export function getLazyState(
  attempt: CommandContext,
  command: GetLazyStateCommand,
  record: () => void,
): Rejection | undefined {
  const rejection = checkStateRead(attempt.row) ?? rejectReusedId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  record();
  const value = readState(attempt)?.get(command.key);
  completeCommand(
    attempt.context,
    attempt.row,
    MessageType.GetLazyStateCompletion,
    command.completionId,
    value === undefined ? { kind: "void" } : { kind: "value", value },
  );
  return undefined;
}

export function getLazyStateKeys(
  attempt: CommandContext,
  command: GetLazyStateKeysCommand,
  record: () => void,
): Rejection | undefined {
  const rejection = checkStateRead(attempt.row) ?? rejectReusedId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  record();
  const keys = [...(readState(attempt)?.keys() ?? [])].sort(compareCodeUnits);
  completeCommand(
    attempt.context,
    attempt.row,
    MessageType.GetLazyStateKeysCompletion,
    command.completionId,
    {
      kind: "state-keys",
      keys,
    },
  );
  return undefined;
}

/**
 * Records an eager read, which the SDK served from the state in the Start message. The command's entry already contains the
 * result, so no completion is needed.
 */
export function readEagerState(attempt: CommandContext, record: () => void): Rejection | undefined {
  const rejection = checkStateRead(attempt.row);
  if (rejection !== undefined) return rejection;
  record();
  return undefined;
}
