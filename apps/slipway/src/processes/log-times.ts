/**
 * The times at which a log's bytes were written. They are in a separate file, so that the log stays plain text and logs
 * without times stay readable. Each record has a start offset (uint32), an end offset (uint32) and a time (float64).
 *
 * A record is written before its bytes, so a reader never sees a line before its time. If the bytes are then lost, a later
 * record has the same start and takes precedence. Bytes that no record covers have no known time.
 */

import { closeSync, fstatSync, openSync, readSync, truncateSync, writeSync } from "node:fs";

const RECORD_BYTES = 16;
const END_AT = 4;
const TIME_AT = 8;
const READ_RECORDS = 4_096;

export function logTimesPath(log: string): string {
  return `${log}.times`;
}

export class AppLogTimesWriter {
  /** The size of the file, as of the last record. */
  size = 0;
  readonly #path: string;
  readonly #record = Buffer.alloc(RECORD_BYTES);
  #file: number | undefined = undefined;

  constructor(log: string) {
    this.#path = logTimesPath(log);
  }

  /** Records that the log's bytes in [start, end) were written at `at`, in epoch milliseconds. Never throws. */
  record(start: number, end: number, at: number): void {
    try {
      this.#file ??= this.#open();
      if (start === 0) this.#truncate(0); // Existing records belong to a log that was deleted.
      this.#record.writeUInt32LE(start, 0);
      this.#record.writeUInt32LE(end, END_AT);
      this.#record.writeDoubleLE(at, TIME_AT);
      if (writeSync(this.#file, this.#record) === RECORD_BYTES) this.size += RECORD_BYTES;
      else this.close();
    } catch {
      this.close(); // The disk is full, so these bytes have no time.
    }
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
    this.size = 0;
  }

  #open(): number {
    const file = (this.#file = openSync(this.#path, "a", 0o600));
    this.size = fstatSync(file).size;
    const partial = this.size % RECORD_BYTES;
    if (partial > 0) this.#truncate(this.size - partial);
    return file;
  }

  #truncate(size: number): void {
    truncateSync(this.#path, size); // Windows cannot truncate through a descriptor that appends.
    this.size = size;
  }
}

export interface LogOffsetTime {
  /** The time at which the byte was written, in epoch milliseconds. Undefined if it is unknown. */
  readonly at: number | undefined;
  /** The sort key for merging logs. It is `at`, or else the last known time before the byte, or else 0. */
  readonly order: number;
}

/** Returns the time of each log offset. The offsets must be ascending. `file` is the open times file, if there is one. */
export function readAppLogTimes(
  file: number | undefined,
  offsets: readonly number[],
): readonly LogOffsetTime[] {
  const count = file === undefined ? 0 : Math.floor(fstatSync(file).size / RECORD_BYTES);
  const block = Buffer.alloc(Math.min(count, READ_RECORDS) * RECORD_BYTES);
  let loaded = -1;
  /** Loads the block that contains a record, and returns the record's position in the block. */
  const locate = (index: number): number => {
    const first = index - (index % READ_RECORDS);
    if (first !== loaded && file !== undefined) readSync(file, block, 0, block.length, first * RECORD_BYTES);
    loaded = first;
    return (index - first) * RECORD_BYTES;
  };
  // `next` is the first record that starts after the current offset.
  let next = 0;
  for (let high = count; next < high;) {
    const middle = (next + high) >>> 1;
    if (block.readUInt32LE(locate(middle)) <= (offsets[0] ?? 0)) next = middle + 1;
    else high = middle;
  }
  return offsets.map((offset) => {
    while (next < count && block.readUInt32LE(locate(next)) <= offset) next += 1;
    if (next === 0) return { at: undefined, order: 0 };
    const position = locate(next - 1);
    const order = block.readDoubleLE(position + TIME_AT);
    return { at: offset < block.readUInt32LE(position + END_AT) ? order : undefined, order };
  });
}
