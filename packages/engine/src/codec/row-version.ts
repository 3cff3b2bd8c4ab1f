/** The version byte at the start of every row. */
import { DecodeError, type BinaryReader } from "./binary.ts";

/** Reads the version, and rejects versions newer than `newest`. */
export function checkVersion(reader: BinaryReader, newest: number, what: string): number {
  const version = reader.byte();
  if (version >= 1 && version <= newest) return version;
  throw new DecodeError(
    `${what} has format ${version}, but this version supports up to format ${newest}. Upgrade Holdfast.`,
  );
}
