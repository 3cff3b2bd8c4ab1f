/** The state commands. A write takes effect when its entry is appended, regardless of how the attempt ends. */
import type {
  ClearStateCommand,
  GetLazyStateCommand,
  GetLazyStateKeysCommand,
  SetStateCommand,
} from "@holdfast/protocol";

import { deleteKey, EMPTY_MAP, withEntry } from "../../empty-collections.ts";
import type { Invocation } from "../../rows.ts";
import type { Rejection } from "../../rules/core/apply-context.ts";
import { updateStateVersion } from "../../rules/core/state-versions.ts";
import { editObject } from "../../rules/dispatch/object-locks.ts";
import { dropInheritedValue, stateSeenByHandler } from "../../rules/restarts/inherited-state.ts";
import { clearLists } from "../../rules/streams/state-lists.ts";
import { preserveStateEntry } from "../../state-snapshots.ts";
import { compareCodeUnits } from "../../tables/key-order.ts";
import { toObjectRowKey } from "../../tables/tables.ts";
import { type CommandContext, completeCommandNow, appendCommandToJournal } from "./command-context.ts";
import { rejectReusedOpId } from "./run-sleep-output.ts";

export function rejectStatelessRead(row: Invocation): Rejection | undefined {
  if (row.target.kind !== "plain") return undefined;
  return {
    code: "state-not-allowed",
    message: `"${row.target.service}" is a plain service and has no state`,
  };
}

export function requireStateWriter(row: Invocation): Rejection | undefined {
  if (row.target.kind === "exclusive" || row.target.kind === "run") return undefined;
  const { service, handler } = row.target;
  return {
    code: "state-not-allowed",
    message: `${service}/${handler} is a ${row.target.kind} handler and cannot write state; only exclusive handlers and a workflow's run can`,
  };
}

export function applySetState(attempt: CommandContext, command: SetStateCommand): Rejection | undefined {
  const { context, row } = attempt;
  const { stateValueBytesMax, stateBytesMax } = context.tables.settings;
  const rejection = requireStateWriter(row);
  if (rejection !== undefined) return rejection;
  if (command.value.length > stateValueBytesMax) {
    return {
      code: "message-too-large",
      message: `State "${command.key}" has ${command.value.length} bytes; the limit stateValueBytesMax is ${stateValueBytesMax}`,
    };
  }
  const object = editObject(context.tables, row.target);
  const replaced = object.state.get(command.key);
  const grownBy = command.value.length - (replaced?.length ?? -command.key.length);
  if (object.stateBytes + grownBy > stateBytesMax) {
    return {
      code: "message-too-large",
      message: `State of ${row.target.service}/${row.target.key} would have ${object.stateBytes + grownBy} bytes; the limit stateBytesMax is ${stateBytesMax}`,
    };
  }
  appendCommandToJournal(attempt);
  dropInheritedValue(row, command.key);
  preserveStateEntry(object, command.key);
  object.state = withEntry(object.state, command.key, command.value);
  object.stateBytes += grownBy;
  updateStateVersion(context.tables, row.target.service, object);
  return undefined;
}

export function applyClearState(attempt: CommandContext, command: ClearStateCommand): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = requireStateWriter(row);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  dropInheritedValue(row, command.key);
  const object = editObject(context.tables, row.target);
  if (clearLists(context, object, command.key))
    updateStateVersion(context.tables, row.target.service, object);
  const removed = object.state.get(command.key);
  if (removed === undefined) return undefined;
  preserveStateEntry(object, command.key);
  deleteKey(object.state, command.key);
  object.stateBytes -= removed.length + command.key.length;
  updateStateVersion(context.tables, row.target.service, object);
  return undefined;
}

export function clearAllState(attempt: CommandContext): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = requireStateWriter(row);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  dropInheritedValue(row);
  const object = editObject(context.tables, row.target);
  if (!clearLists(context, object) && object.state.size === 0) return undefined;
  object.state = EMPTY_MAP;
  object.stateBytes = 0;
  updateStateVersion(context.tables, row.target.service, object);
  return undefined;
}

function readState({ context, row }: CommandContext): ReadonlyMap<string, Uint8Array> | undefined {
  return stateSeenByHandler(row, context.tables.objects.get(toObjectRowKey(row.target))?.state);
}

export function applyGetLazyState(
  attempt: CommandContext,
  command: GetLazyStateCommand,
): Rejection | undefined {
  const rejection = rejectStatelessRead(attempt.row) ?? rejectReusedOpId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  const value = readState(attempt)?.get(command.key);
  completeCommandNow(attempt, command, value === undefined ? { kind: "void" } : { kind: "value", value });
  return undefined;
}

export function applyGetLazyStateKeysCommand(
  attempt: CommandContext,
  command: GetLazyStateKeysCommand,
): Rejection | undefined {
  const rejection = rejectStatelessRead(attempt.row) ?? rejectReusedOpId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  const keys = [...(readState(attempt)?.keys() ?? [])].sort(compareCodeUnits);
  completeCommandNow(attempt, command, { kind: "state-keys", keys });
  return undefined;
}

/**
 * Records an eager read, which the SDK served from the state in the Start message. The command's entry already contains the
 * result, so no completion is needed.
 */
export function applyGetEagerStateCommand(attempt: CommandContext): Rejection | undefined {
  const rejection = rejectStatelessRead(attempt.row);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  return undefined;
}
