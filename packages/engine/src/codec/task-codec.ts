/** Encodes pages of tasks. There is one format. */
import { TASK_KINDS, type Task, type TaskPage } from "../deferred-task-rows.ts";
import type { BinaryReader, BinaryWriter } from "./binary.ts";
import { readOptionalResult, writeOptionalResult } from "./result-codec.ts";
import { readEnum, writeEnum } from "./target-codec.ts";
import { rowCodec, type RowCodec } from "./versioned-row-codec.ts";

export const TASK_PAGE_CODEC: RowCodec<TaskPage> = rowCodec("A page of tasks", writePage, readPage);

function writePage(writer: BinaryWriter, page: TaskPage): void {
  writer.string(page.below);
  writer.optionalString(page.stopped);
  writer.optionalString(page.by);
  writeOptionalResult(writer, page.result);
  writer.uint(page.tasks.length);
  let source = "";
  for (const task of page.tasks) {
    writer.bool(task !== undefined);
    if (task === undefined) continue;
    writeEnum(writer, TASK_KINDS, task.kind);
    writer.string(task.subject);
    writer.optionalString(task.source === source ? undefined : task.source);
    writer.uint(task.number);
    source = task.source;
  }
}

function readPage(reader: BinaryReader): TaskPage {
  const page: TaskPage = {
    below: reader.string(),
    stopped: reader.optionalString(),
    by: reader.optionalString(),
    result: readOptionalResult(reader),
    tasks: [],
  };
  let source = "";
  const readTask = (): Task => {
    const kind = readEnum(reader, TASK_KINDS);
    const subject = reader.string();
    source = reader.optionalString() ?? source;
    return { kind, subject, source, number: reader.uint() };
  };
  for (let left = reader.uint(); left > 0; left--) page.tasks.push(reader.bool() ? readTask() : undefined);
  return page;
}
