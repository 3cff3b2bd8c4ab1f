/** Encodes the records of operator actions, from their layouts in `ACTION_RECORDS`. */
import { KNOWN_OUTCOMES, type KnownOutcome } from "@holdfast/protocol";

import { actionRecordFields, actionRecord, type ActionFieldTypes, type ActionRecord } from "../record.ts";
import { DecodeError, type BinaryReader, type BinaryWriter } from "./binary.ts";
import { readResult, writeResult } from "./result-codec.ts";

export function writeActionRecord(writer: BinaryWriter, record: ActionRecord): void {
  const write: { readonly [Type in keyof ActionFieldTypes]: (value: ActionFieldTypes[Type]) => void } = {
    text: (value) => writer.string(value),
    flag: (value) => writer.bool(value),
    count: (value) => writer.uint(value),
    time: (value) => writer.uint(value),
    duration: (value) => writer.uint(value),
    deployment: (value) => writer.optionalString(value),
    completion: (value) => writer.uint(value),
    result: (value) => writeResult(writer, value),
    outcome: (value) => writer.byte(KNOWN_OUTCOMES.indexOf(value)),
  };
  writer.string(record.id);
  for (const { type, value } of actionRecordFields(record)) write[type](value as never);
}

export function readActionRecord(reader: BinaryReader, kind: ActionRecord["kind"]): ActionRecord {
  return actionRecord(kind, reader.string(), {
    text: () => reader.string(),
    flag: () => reader.bool(),
    count: () => reader.uint(),
    time: () => reader.uint(),
    duration: () => reader.uint(),
    deployment: () => reader.optionalString(),
    completion: () => reader.uint(),
    result: () => readResult(reader),
    outcome: () => readOutcome(reader),
  });
}

function readOutcome(reader: BinaryReader): KnownOutcome {
  const code = reader.byte();
  const outcome = KNOWN_OUTCOMES[code];
  if (outcome === undefined) throw new DecodeError(`Unknown step outcome ${code}`);
  return outcome;
}
