/**
 * A restart can give new random values to work that was undone. A stored manifest does not say which SDK serves an attempt, and an
 * older SDK would silently replay with the old values. Such a Start message therefore names a handler that does not exist, except in
 * a field that only a current SDK reads.
 */
import type { ProtobufReader } from "../protobuf-reader.ts";
import type { ProtobufWriter } from "../protobuf-writer.ts";

/** The random values that follow the first `after` come from a new generator. UUIDs and numbers are counted together. */
export type NewSeed = { readonly after: number; readonly randomSeed: bigint };

export const NO_NEW_SEEDS_MESSAGE =
  "The deployment's SDK is too old for the new random values of this restart. Upgrade the SDK, or resume the invocation on another deployment";

export function writeNewSeed(writer: ProtobufWriter, field: number, { after, randomSeed }: NewSeed): void {
  const mark = writer.begin(field);
  writer.uint32(1, after);
  writer.bigUint64(2, randomSeed);
  writer.end(mark);
}

export function readNewSeed(reader: ProtobufReader): NewSeed {
  let [after, randomSeed] = [0, 0n];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) after = reader.uint32();
    else if (field === 2) randomSeed = reader.bigUint64();
    else reader.skip();
  }
  reader.leave(outer);
  return { after, randomSeed };
}
