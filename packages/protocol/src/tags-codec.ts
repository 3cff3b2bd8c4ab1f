/** Encodes tags in messages. Field 1 is repeated for each tag, and holds its name and value. */

import type { ProtobufReader } from "./protobuf-reader.ts";
import type { ProtobufWriter } from "./protobuf-writer.ts";
import type { Tags } from "./tags.ts";

export function writeTags(writer: ProtobufWriter, tags: Tags): void {
  for (const [name, value] of Object.entries(tags)) {
    const mark = writer.begin(1);
    writer.string(1, name);
    writer.string(2, value);
    writer.end(mark);
  }
}

export function readTags(reader: ProtobufReader): Tags {
  const tags: Array<readonly [string, string]> = [];
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) tags.push(readTag(reader));
    else reader.skip();
  }
  return Object.fromEntries(tags);
}

export function readNestedTags(reader: ProtobufReader): Tags {
  const outer = reader.enter();
  const tags = readTags(reader);
  reader.leave(outer);
  return tags;
}

function readTag(reader: ProtobufReader): readonly [string, string] {
  let [name, value] = ["", ""];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) name = reader.string();
    else if (field === 2) value = reader.string();
    else reader.skip();
  }
  reader.leave(outer);
  return [name, value];
}
