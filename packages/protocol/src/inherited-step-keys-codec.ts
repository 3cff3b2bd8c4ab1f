/**
 * Encodes `InheritedStepKeys` in a Start message. Bases (field 1) and step keys (field 2) both consist of a string and a number. Step
 * keys have a second string. Field 3 contains the keys with an unknown outcome.
 */
import type { InheritedCommand } from "./inherited-commands.ts";
import type { ProtobufReader } from "./protobuf-reader.ts";
import type { ProtobufWriter } from "./protobuf-writer.ts";
import { ProtocolError } from "./protocol-error.ts";
import type { InheritedStepKeys } from "./step-idempotency-keys.ts";

export function writeInheritedKeys(
  writer: ProtobufWriter,
  field: number,
  { bases, steps, unknown = [] }: InheritedStepKeys,
): void {
  const mark = writer.begin(field);
  for (const [base, last] of bases) writeItem(writer, 1, [base, last, ""]);
  for (const step of steps) writeItem(writer, 2, step);
  for (const key of unknown) writer.presentString(3, key);
  writer.end(mark);
}

type Item = InheritedStepKeys["steps"][number];

function writeItem(writer: ProtobufWriter, field: number, [text, number, key]: Item): void {
  const mark = writer.begin(field);
  writer.string(1, text);
  writer.uint32(2, number);
  writer.string(3, key);
  writer.end(mark);
}

export function readInheritedKeys(reader: ProtobufReader): InheritedStepKeys {
  const bases: Item[] = [];
  const steps: Item[] = [];
  const unknown: string[] = [];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) bases.push(readItem(reader));
    else if (field === 2) steps.push(readItem(reader));
    else if (field === 3) unknown.push(reader.string());
    else reader.skip();
  }
  reader.leave(outer);
  return { bases: bases.map(([base, last]) => [base, last]), steps, ...(unknown.length > 0 && { unknown }) };
}

/** Reads the kept commands of a Start message, which are sent in their stored form, as JSON. */
export function readInheritedCommands(reader: ProtobufReader): readonly InheritedCommand[] {
  const text = reader.string();
  try {
    const kept = JSON.parse(text) as readonly InheritedCommand[];
    if (kept.every(({ identity }) => typeof identity === "string")) return kept;
  } catch {
    // Reported below.
  }
  throw new ProtocolError("value-invalid", "The kept commands of the Start message cannot be read");
}

function readItem(reader: ProtobufReader): Item {
  const item: [string, number, string] = ["", 0, ""];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) item[0] = reader.string();
    else if (field === 2) item[1] = reader.uint32();
    else if (field === 3) item[2] = reader.string();
    else reader.skip();
  }
  reader.leave(outer);
  return item;
}
