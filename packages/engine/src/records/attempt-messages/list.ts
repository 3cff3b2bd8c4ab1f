/** The commands that append to and read the lists of an object or workflow. */
import {
  type AppendListCommand,
  encodeListReadResult,
  type ReadListCommand,
  type Result,
} from "@holdfast/protocol";

import { hashBytes, hashText } from "../../hash.ts";
import type { Rejection } from "../../rules/core/apply-context.ts";
import { failureOfCode } from "../../rules/core/rejections.ts";
import { updateStateVersion } from "../../rules/core/state-versions.ts";
import { editObject } from "../../rules/dispatch/object-locks.ts";
import { journalLimits } from "../../rules/journal/journal-limits.ts";
import { retainListForJournal, replayLoadBytes, setListReadBytes } from "../../rules/streams/state-lists.ts";
import {
  LIST_ITEM_BYTES_MAX,
  LIST_READ_BYTES_MAX,
  LIST_READ_ITEMS_MAX,
  LISTS_PER_KEY_MAX,
} from "../../settings.ts";
import type { ListRow } from "../../stream-list-rows.ts";
import { listRowKey, pageIndexOfOffset } from "../../tables/stream-list-tables.ts";
import { toObjectRowKey } from "../../tables/tables.ts";
import { type CommandContext, completeCommandNow, appendCommandToJournal } from "./command-context.ts";
import { rejectReusedOpId } from "./run-sleep-output.ts";
import { rejectStatelessRead, requireStateWriter } from "./state.ts";

export function applyAppendList(attempt: CommandContext, command: AppendListCommand): Rejection | undefined {
  const { context, row } = attempt;
  const { tables } = context;
  const rejection = requireStateWriter(row) ?? rejectGrowth(attempt, command);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  if (command.items.length === 0) return undefined;
  const object = editObject(tables, row.target);
  let id = object.lists?.get(command.key);
  if (id === undefined) {
    id = tables.takeNumber();
    (object.lists ??= new Map()).set(command.key, id);
    tables.sequences.lists.insert(
      listRowKey(id),
      { id, next: 0, bytes: 0, pages: [], hash: 0, references: 1 },
      true,
    );
  }
  const list = tables.sequences.lists.edit(listRowKey(id));
  for (const value of command.items) {
    list.hash = hashText(`${list.hash}/${hashBytes(value)}`);
    tables.sequences.append(list, { kind: "item", writer: "", tag: list.hash, value }, context.at);
  }
  updateStateVersion(tables, row.target.service, object);
  return undefined;
}

function rejectGrowth(attempt: CommandContext, { key, items }: AppendListCommand): Rejection | undefined {
  const { tables } = attempt.context;
  const tooLarge = (message: string): Rejection => ({ code: "message-too-large", message });
  if (items.some(({ length }) => length > LIST_ITEM_BYTES_MAX))
    return tooLarge(`An item of the list "${key}" exceeds the limit of ${LIST_ITEM_BYTES_MAX} bytes`);
  const list = findList(attempt, key);
  const bytes = items.reduce((sum, { length }) => sum + length, list?.bytes ?? 0);
  const { stateBytesMax } = tables.settings;
  if (bytes > stateBytesMax)
    return tooLarge(
      `The list "${key}" would have ${bytes} bytes; the limit stateBytesMax is ${stateBytesMax}`,
    );
  const count = tables.objects.get(toObjectRowKey(attempt.row.target))?.lists?.size ?? 0;
  if (list !== undefined || count < LISTS_PER_KEY_MAX) return undefined;
  return { code: "limit-exceeded", message: `A key can have at most ${LISTS_PER_KEY_MAX} lists` };
}

export function applyReadList(attempt: CommandContext, command: ReadListCommand): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = rejectStatelessRead(row) ?? rejectReusedOpId(row, command.completionId);
  if (rejection !== undefined) return rejection;
  const { settings } = context.tables;
  if (replayLoadBytes(row) > journalLimits(settings, row).bytes) {
    const message = `The journal and the list items that it has read have ${replayLoadBytes(row)} bytes; the limit journalBytesMax is ${settings.journalBytesMax}`;
    return { code: "journal-too-long", message };
  }
  appendCommandToJournal(attempt);
  completeCommandNow(attempt, command, readRange(attempt, command));
  return undefined;
}

function readRange(attempt: CommandContext, command: ReadListCommand): Result {
  const list = findList(attempt, command.key);
  const length = list?.next ?? 0;
  const from = command.isFromEnd ? Math.max(0, length - command.from) : Math.min(command.from, length);
  const to = Math.min(from + command.limit, length);
  if (list !== undefined && from < to) {
    const bytes = bytesBetween(list, from, to);
    if (to - from > LIST_READ_ITEMS_MAX || bytes > LIST_READ_BYTES_MAX) {
      const message = `One read of the list "${command.key}" can return at most ${LIST_READ_ITEMS_MAX} items and ${LIST_READ_BYTES_MAX} bytes. Read fewer items, with \`last\`, or with \`from\` and \`limit\``;
      return { kind: "failure", failure: failureOfCode(413, "limit-exceeded", message) };
    }
    retainListForJournal(attempt.context, attempt.row, list.id);
    setListReadBytes(attempt.row, (attempt.row.extras?.listBytes ?? 0) + bytes);
  }
  const { cachedFrom, cachedTo, cachedHash } = command;
  const isCached = cachedFrom <= from && from < cachedTo && cachedTo <= length && from < to;
  const cache = isCached ? { cachedTo, cachedHash } : { cachedTo: 0, cachedHash: 0 };
  const range = { list: list?.id ?? 0, length, from, to, ...cache, items: [], hash: 0 };
  return { kind: "value", value: encodeListReadResult(range) };
}

/** Returns the size of the pages that contain the range. */
function bytesBetween(list: Readonly<ListRow>, from: number, to: number): number {
  const pages = list.pages.slice(pageIndexOfOffset(list, from), pageIndexOfOffset(list, to - 1) + 1);
  return pages.reduce((sum, { bytes }) => sum + bytes, 0);
}

function findList({ context: { tables }, row }: CommandContext, name: string): Readonly<ListRow> | undefined {
  const id = tables.objects.get(toObjectRowKey(row.target))?.lists?.get(name);
  return id === undefined ? undefined : tables.sequences.lists.get(listRowKey(id));
}
