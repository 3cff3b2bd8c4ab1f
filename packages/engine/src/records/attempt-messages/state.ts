/** The state commands. A write takes effect when its entry is appended, regardless of how the attempt ends. */
import {
  MessageType,
  type ClearStateCommand,
  type GetLazyStateCommand,
  type GetLazyStateKeysCommand,
  type SetStateCommand,
} from "@holdfast/protocol";

import type { Invocation, ObjectRow } from "../../rows.ts";
import type { Fold, Refusal } from "../../rules/fold.ts";
import { dropEarlierValue, visibleState } from "../../rules/inherited-state.ts";
import { answer } from "../../rules/journal.ts";
import { clearLists } from "../../rules/lists.ts";
import { editObject } from "../../rules/locks.ts";
import { byCodeUnit } from "../../tables/key-order.ts";
import { objectKeyOf } from "../../tables/tables.ts";
import type { CommandContext } from "./context.ts";
import { refuseReusedId } from "./steps.ts";

export function refuseRead(row: Invocation): Refusal | undefined {
  if (row.target.kind !== "plain") return undefined;
  return {
    code: "state-not-allowed",
    message: `"${row.target.service}" is a plain service and has no state`,
  };
}

export function refuseWrite(row: Invocation): Refusal | undefined {
  if (row.target.kind === "exclusive" || row.target.kind === "run") return undefined;
  const { service, handler } = row.target;
  return {
    code: "state-not-allowed",
    message: `${service}/${handler} is a ${row.target.kind} handler and cannot write state; only exclusive handlers and a workflow's run can`,
  };
}

function edit(fold: Fold, row: Invocation): ObjectRow {
  return editObject(fold.tables, row.target);
}

export function setState(
  context: CommandContext,
  command: SetStateCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const { stateValueBytesMax, stateBytesMax } = fold.tables.settings;
  const refusal = refuseWrite(row);
  if (refusal !== undefined) return refusal;
  if (command.value.length > stateValueBytesMax) {
    return {
      code: "message-too-large",
      message: `State "${command.key}" has ${command.value.length} bytes; the limit stateValueBytesMax is ${stateValueBytesMax}`,
    };
  }
  const object = edit(fold, row);
  const replaced = object.state.get(command.key);
  const grownBy = command.value.length - (replaced?.length ?? -command.key.length);
  if (object.stateBytes + grownBy > stateBytesMax) {
    return {
      code: "message-too-large",
      message: `State of ${row.target.service}/${row.target.key} would have ${object.stateBytes + grownBy} bytes; the limit stateBytesMax is ${stateBytesMax}`,
    };
  }
  record();
  dropEarlierValue(row, command.key);
  object.state.set(command.key, command.value);
  object.stateBytes += grownBy;
  object.stateVersion += 1;
  return undefined;
}

export function clearState(
  context: CommandContext,
  command: ClearStateCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const refusal = refuseWrite(row);
  if (refusal !== undefined) return refusal;
  record();
  dropEarlierValue(row, command.key);
  const object = edit(fold, row);
  if (clearLists(fold, object, command.key)) object.stateVersion += 1;
  const removed = object.state.get(command.key);
  if (removed === undefined) return undefined;
  object.state.delete(command.key);
  object.stateBytes -= removed.length + command.key.length;
  object.stateVersion += 1;
  return undefined;
}

export function clearAllState(
  context: CommandContext,
  _command: unknown,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const refusal = refuseWrite(row);
  if (refusal !== undefined) return refusal;
  record();
  dropEarlierValue(row);
  const object = edit(fold, row);
  if (!clearLists(fold, object) && object.state.size === 0) return undefined;
  object.state.clear();
  object.stateBytes = 0;
  object.stateVersion += 1;
  return undefined;
}

function stateOf({ fold, row }: CommandContext): ReadonlyMap<string, Uint8Array> | undefined {
  return visibleState(row, fold.tables.objects.get(objectKeyOf(row.target))?.state);
}

export function getLazyState(
  context: CommandContext,
  command: GetLazyStateCommand,
  record: () => void,
): Refusal | undefined {
  const refusal = refuseRead(context.row) ?? refuseReusedId(context.row, command.completionId);
  if (refusal !== undefined) return refusal;
  record();
  const value = stateOf(context)?.get(command.key);
  answer(
    context.fold,
    context.row,
    MessageType.GetLazyStateCompletion,
    command.completionId,
    value === undefined ? { kind: "void" } : { kind: "value", value },
  );
  return undefined;
}

export function getLazyStateKeys(
  context: CommandContext,
  command: GetLazyStateKeysCommand,
  record: () => void,
): Refusal | undefined {
  const refusal = refuseRead(context.row) ?? refuseReusedId(context.row, command.completionId);
  if (refusal !== undefined) return refusal;
  record();
  const keys = [...(stateOf(context)?.keys() ?? [])].sort(byCodeUnit);
  answer(context.fold, context.row, MessageType.GetLazyStateKeysCompletion, command.completionId, {
    kind: "state-keys",
    keys,
  });
  return undefined;
}

/**
 * Records an eager read, which the SDK served from the state in the Start message. The command's entry already contains the
 * result, so no completion is needed.
 */
export function readEagerState(context: CommandContext, record: () => void): Refusal | undefined {
  const refusal = refuseRead(context.row);
  if (refusal !== undefined) return refusal;
  record();
  return undefined;
}
