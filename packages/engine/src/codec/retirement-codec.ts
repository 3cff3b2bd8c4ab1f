/** Encodes the record that retires or reinstates a service. */
import type { RetireServiceRecord } from "../log-record.ts";
import type { TriggerStop } from "../routing-rows.ts";
import type { BinaryReader, BinaryWriter } from "./binary.ts";

const IS_RETIRED = 1;
const HAS_STOPS = 2;

export function writeRetirement(
  writer: BinaryWriter,
  { service, isRetired, stops }: RetireServiceRecord,
): void {
  writer.string(service);
  writer.byte((isRetired ? IS_RETIRED : 0) | (stops === undefined ? 0 : HAS_STOPS));
  if (stops !== undefined) writer.json(stops);
}

export function readRetirement(reader: BinaryReader): RetireServiceRecord {
  const [service, flags] = [reader.string(), reader.byte()];
  return {
    kind: "retire-service",
    service,
    isRetired: (flags & IS_RETIRED) !== 0,
    ...((flags & HAS_STOPS) !== 0 && { stops: reader.json() as TriggerStop[] }),
  };
}
