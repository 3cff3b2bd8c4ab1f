/** Encodes the slices of a large restart. The JSON field names are stored on disk. */
import type { PlannedRestart, RestartJournalPart, RestartSliceRecord } from "../log-record.ts";
import { DecodeError, type BinaryReader, type BinaryWriter } from "./binary.ts";
import { decodeJournalChunk, encodeJournalChunk } from "./journal-codec.ts";
import { readBinaryResult, writeOptionalBinaryResult } from "./result-codec.ts";
import { readCountedArray } from "./versioned-row-codec.ts";

export function writeRestartSlice(writer: BinaryWriter, { restarts, part }: RestartSliceRecord): void {
  writer.uint(restarts.length);
  for (const restart of restarts) encodeRestartPlanEntry(writer, restart);
  writer.bool(part !== undefined);
  if (part === undefined) return;
  const { entries, ...fields } = part;
  writer.json(fields);
  writer.bytes(encodeJournalChunk(entries));
}

export function decodeRestartSliceRecord(reader: BinaryReader): RestartSliceRecord {
  const restarts = readCountedArray(reader, decodeRestartPlanEntry);
  if (!reader.bool()) return { kind: "restart-slice", restarts };
  const part = { ...(reader.json() as RestartJournalPart), entries: decodeJournalChunk(reader.bytes()) };
  return { kind: "restart-slice", restarts, part };
}

export function encodeRestartPlanEntry(writer: BinaryWriter, restart: PlannedRestart): void {
  const { deployment, input, result, ...record } = restart.record;
  writer.json({ ...restart, record });
  writer.optionalString(deployment);
  writer.bool(input !== undefined);
  if (input !== undefined) writer.bytes(input);
  writeOptionalBinaryResult(writer, result);
}

export function decodeRestartPlanEntry(reader: BinaryReader): PlannedRestart {
  const restart = reader.json() as PlannedRestart | null;
  if (restart === null) throw new DecodeError("A planned restart is null");
  const record = {
    ...restart.record,
    deployment: reader.optionalString(),
    ...(reader.bool() ? { input: reader.bytes() } : {}),
    ...(reader.bool() ? { result: readBinaryResult(reader) } : {}),
  };
  return { ...restart, record };
}
