import type { MoveRecord } from "../record.ts";
import type { BinaryReader, BinaryWriter } from "./binary.ts";

export function writeMoveRecord(writer: BinaryWriter, body: MoveRecord): void {
  writer.string(body.id);
  writer.string(body.deployment);
  writer.uint(body.revision);
  writer.uint(body.journalLength);
  writer.bool(body.resumes);
}

export function readMoveRecord(reader: BinaryReader): MoveRecord {
  return {
    kind: "move",
    id: reader.string(),
    deployment: reader.string(),
    revision: reader.uint(),
    journalLength: reader.uint(),
    resumes: reader.bool(),
  };
}
