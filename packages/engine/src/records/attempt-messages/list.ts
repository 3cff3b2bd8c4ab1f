/** The commands that append to and read the lists of an object or workflow. */
import {
  encodeListRange,
  MessageType,
  type AppendListCommand,
  type ReadListCommand,
  type Result,
} from "@holdfast/protocol";

import { hashBytes, hashText } from "../../hash.ts";
import {
  LIST_ITEM_BYTES_MAX,
  LIST_READ_BYTES_MAX,
  LIST_READ_ITEMS_MAX,
  LISTS_PER_KEY_MAX,
} from "../../limits.ts";
import { setExtras, type Refusal } from "../../rules/fold.ts";
import { limitsOf } from "../../rules/journal-limits.ts";
import { answer } from "../../rules/journal.ts";
import { holdList, replayBytes } from "../../rules/lists.ts";
import { editObject } from "../../rules/locks.ts";
import type { ListRow } from "../../sequence-rows.ts";
import { listKey, pageIndex } from "../../tables/sequence-tables.ts";
import { objectKeyOf } from "../../tables/tables.ts";
import type { CommandContext } from "./context.ts";
import { refuseRead, refuseWrite } from "./state.ts";
import { refuseReusedId } from "./steps.ts";

export function appendList(
  context: CommandContext,
  command: AppendListCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const { tables } = fold;
  const refusal = refuseWrite(row) ?? refuseGrowth(context, command);
  if (refusal !== undefined) return refusal;
  record();
  if (command.items.length === 0) return undefined;
  const object = editObject(tables, row.target);
  let id = object.lists?.get(command.key);
  if (id === undefined) {
    id = tables.takeNumber();
    (object.lists ??= new Map()).set(command.key, id);
    tables.sequences.lists.insert(
      listKey(id),
      { id, next: 0, bytes: 0, pages: [], hash: 0, references: 1 },
      true,
    );
  }
  const list = tables.sequences.lists.edit(listKey(id));
  for (const value of command.items) {
    list.hash = hashText(`${list.hash}/${hashBytes(value)}`);
    tables.sequences.append(list, { kind: "item", writer: "", tag: list.hash, value }, fold.at);
  }
  object.stateVersion += 1;
  return undefined;
}

function refuseGrowth(context: CommandContext, { key, items }: AppendListCommand): Refusal | undefined {
  const { tables } = context.fold;
  const tooLarge = (message: string): Refusal => ({ code: "message-too-large", message });
  if (items.some(({ length }) => length > LIST_ITEM_BYTES_MAX))
    return tooLarge(`An item of the list "${key}" exceeds the limit of ${LIST_ITEM_BYTES_MAX} bytes`);
  const list = listOf(context, key);
  const bytes = items.reduce((sum, { length }) => sum + length, list?.bytes ?? 0);
  const { stateBytesMax } = tables.settings;
  if (bytes > stateBytesMax)
    return tooLarge(
      `The list "${key}" would have ${bytes} bytes; the limit stateBytesMax is ${stateBytesMax}`,
    );
  const count = tables.objects.get(objectKeyOf(context.row.target))?.lists?.size ?? 0;
  if (list !== undefined || count < LISTS_PER_KEY_MAX) return undefined;
  return { code: "limit-exceeded", message: `A key can have at most ${LISTS_PER_KEY_MAX} lists` };
}

export function readList(
  context: CommandContext,
  command: ReadListCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const refusal = refuseRead(row) ?? refuseReusedId(row, command.completionId);
  if (refusal !== undefined) return refusal;
  const { settings } = fold.tables;
  if (replayBytes(row) > limitsOf(settings, row).bytes) {
    const message = `The journal and the list items that it has read have ${replayBytes(row)} bytes; the limit journalBytesMax is ${settings.journalBytesMax}`;
    return { code: "journal-too-long", message };
  }
  record();
  answer(fold, row, MessageType.ReadListCompletion, command.completionId, rangeOf(context, command));
  return undefined;
}

function rangeOf(context: CommandContext, command: ReadListCommand): Result {
  const list = listOf(context, command.key);
  const length = list?.next ?? 0;
  const from = command.isFromEnd ? Math.max(0, length - command.from) : Math.min(command.from, length);
  const to = Math.min(from + command.limit, length);
  if (list !== undefined && from < to) {
    const bytes = bytesBetween(list, from, to);
    if (to - from > LIST_READ_ITEMS_MAX || bytes > LIST_READ_BYTES_MAX) {
      const message = `One read of the list "${command.key}" can return at most ${LIST_READ_ITEMS_MAX} items and ${LIST_READ_BYTES_MAX} bytes. Read fewer items, with \`last\`, or with \`from\` and \`limit\``;
      return {
        kind: "failure",
        failure: { code: 413, message, metadata: [["holdfast.code", "limit-exceeded"]] },
      };
    }
    holdList(context.fold, context.row, list.id);
    setExtras(context.row, { listBytes: (context.row.extras?.listBytes ?? 0) + bytes });
  }
  const { cachedFrom, cachedTo, cachedHash } = command;
  const isCached = cachedFrom <= from && from < cachedTo && cachedTo <= length && from < to;
  const cache = isCached ? { cachedTo, cachedHash } : { cachedTo: 0, cachedHash: 0 };
  const range = { list: list?.id ?? 0, length, from, to, ...cache, items: [], hash: 0 };
  return { kind: "value", value: encodeListRange(range) };
}

/** Returns the size of the pages that contain the range. */
function bytesBetween(list: Readonly<ListRow>, from: number, to: number): number {
  const pages = list.pages.slice(pageIndex(list, from), pageIndex(list, to - 1) + 1);
  return pages.reduce((sum, { bytes }) => sum + bytes, 0);
}

function listOf({ fold: { tables }, row }: CommandContext, name: string): Readonly<ListRow> | undefined {
  const id = tables.objects.get(objectKeyOf(row.target))?.lists?.get(name);
  return id === undefined ? undefined : tables.sequences.lists.get(listKey(id));
}
