/** Encodes `LookAhead` in a Start message. */
import type { LookAhead, Result } from "./message.ts";
import type { ProtobufReader } from "./protobuf-reader.ts";
import type { ProtobufWriter } from "./protobuf-writer.ts";
import { readResult, VOID_RESULT, writeResult } from "./result-codec.ts";

const RESULT_FIELDS = { void: 2, value: 3, failure: 4 };

export function writeLookAhead(writer: ProtobufWriter, field: number, { now, promises }: LookAhead): void {
  const outer = writer.begin(field);
  writer.uint64(1, now);
  writer.bool(2, promises !== undefined);
  for (const [name, result] of promises ?? []) {
    const inner = writer.begin(3);
    writer.string(1, name);
    writeResult(writer, RESULT_FIELDS, result);
    writer.end(inner);
  }
  writer.end(outer);
}

export function readLookAhead(reader: ProtobufReader): LookAhead {
  let now = 0;
  let hasPromises = false;
  const promises: Array<readonly [string, Result]> = [];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) now = reader.uint64();
    else if (field === 2) hasPromises = reader.bool();
    else if (field === 3) promises.push(readPromise(reader));
    else reader.skip();
  }
  reader.leave(outer);
  return hasPromises ? { now, promises } : { now };
}

function readPromise(reader: ProtobufReader): readonly [string, Result] {
  let name = "";
  let result = VOID_RESULT;
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) name = reader.string();
    else if (field <= RESULT_FIELDS.failure) result = readResult(reader, RESULT_FIELDS, field) ?? result;
    else reader.skip();
  }
  reader.leave(outer);
  return [name, result];
}
