/**
 * Lets `resume` repeat a step whose omitted result the code has read, as it repeats any step without a stored result. That is possible
 * only until the handler issues another command, so effects keep their order. Concurrent steps with omitted results are repeated too,
 * because the fixed code may expect a number or a boolean from them, for which a placeholder cannot stand.
 */
import {
  OMITTED_RESULT_NOTE_PREFIX,
  type Result,
  type SchemaNote,
  STEP_REPETITION_NOTE_SUBJECT,
} from "@holdfast/protocol";

import type { ValidationNoteTracker } from "./schema-notes.ts";

export type RepetitionNotes = Pick<ValidationNoteTracker, "get" | "add" | "addOutcome">;

/** Covers the steps that started before the command `position`, and whose results the handler received there or later. */
export interface Repetition {
  readonly position: number;
  /** The step whose result was read. */
  readonly completionId: number;
  /** The `schema` in the note of a step that has run since the read. */
  readonly mark: string;
}

export const REPEATED_MARK_PREFIX = "executed after attempt ";

/** Any later attempt acts on this note, so it must be sent only together with the error that pauses the invocation. */
export function repetitionNote(
  { invocationId, attempt }: { readonly invocationId: string; readonly attempt: number },
  position: number,
  completionId: number,
): SchemaNote {
  const schema = `${invocationId} ${attempt} ${position} ${completionId}`;
  return { subject: STEP_REPETITION_NOTE_SUBJECT, schema };
}

/** Returns the newest repetition, if the step had started by then. A restart repeats nothing that it keeps. */
export function findRepetition(
  notes: RepetitionNotes,
  invocationId: string,
  commandIndex: number,
): Repetition | undefined {
  const [id, attempt, position, read] = notes.get(STEP_REPETITION_NOTE_SUBJECT)?.note.schema.split(" ") ?? [];
  if (id !== invocationId || commandIndex >= Number(position)) return undefined;
  return { position: Number(position), completionId: Number(read), mark: REPEATED_MARK_PREFIX + attempt };
}

/** A void `result` is omitted again. Later steps wait for a value to be durable, because another execution could change it. */
export function recordExecution(
  notes: RepetitionNotes,
  { mark }: Repetition,
  completionId: number,
  result: Result,
): void {
  const note = { subject: OMITTED_RESULT_NOTE_PREFIX + completionId, schema: mark };
  notes.addOutcome(note, result, result.kind === "value");
}
