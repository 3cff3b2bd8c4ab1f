import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";

import { AppLogTimesWriter, logTimesPath } from "./log-times.ts";

/**
 * The size at which a log file is rotated. Including the previous file, a log takes at most twice this size. The
 * file with its times has the same limit.
 */
const LOG_BYTES_MAX = 10 * 1024 * 1024;

/** The prefix of the log lines that Slipway writes, as opposed to the program. */
export const SLIPWAY_LOG_PREFIX = "[slipway] ";

const LINE_END = 10;

/**
 * A log file with a size limit. A full file is rotated to `NAME.1`, replacing any existing file of that name. The new file
 * starts at a line boundary, unless a line is unreasonably long.
 *
 * The program must never block on its log. Output that cannot be written, for example because the disk is full, is therefore
 * dropped. The next successful write adds a line that reports the loss.
 */
export class RotatingLog {
  readonly #path: string;
  readonly #bytesMax: number;
  readonly #times: AppLogTimesWriter;
  #file: number | undefined = undefined;
  #size = 0;
  #lost = 0;

  constructor(path: string, bytesMax: number = LOG_BYTES_MAX) {
    this.#path = path;
    this.#bytesMax = bytesMax;
    this.#times = new AppLogTimesWriter(path);
    this.#append(new Uint8Array(), undefined); // Create the file, so that it can be followed before anything is written.
  }

  /** `at` is the time at which the program wrote the data, in epoch milliseconds, if it is known. */
  write(data: Uint8Array, at?: number): void {
    const capacity = this.#times.size < LOG_BYTES_MAX ? this.#bytesMax - this.#size : 0;
    if (data.length <= capacity) {
      this.#append(data, at);
      return;
    }
    const cut = data.subarray(0, Math.max(capacity, 0)).lastIndexOf(LINE_END) + 1;
    if (cut > 0) this.#append(data.subarray(0, cut), at);
    this.#rotate();
    // A pipe chunk is much smaller than the file limit, so the remainder fits.
    this.#append(data.subarray(cut), at);
  }

  /** Writes a line from Slipway itself. */
  note(text: string): void {
    this.write(new TextEncoder().encode(`${SLIPWAY_LOG_PREFIX}${text}\n`), Date.now());
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
    this.#times.close();
  }

  #append(data: Uint8Array, at: number | undefined): void {
    try {
      this.#file ??= this.#open();
      if (this.#lost > 0) {
        const note = `${SLIPWAY_LOG_PREFIX}${this.#lost} bytes of output could not be written to this log\n`;
        this.#size += writeSync(this.#file, note);
        this.#lost = 0;
      }
      if (at !== undefined && data.length > 0) {
        // Read the size again, because a release command shares its log with the first instance.
        this.#size = fstatSync(this.#file).size;
        this.#times.record(this.#size, this.#size + data.length, at);
      }
      for (let written = 0; written < data.length;) {
        const bytes = writeSync(this.#file, data, written);
        written += bytes;
        this.#size += bytes;
      }
    } catch {
      this.#lost += data.length;
    }
  }

  #open(): number {
    mkdirSync(dirname(this.#path), { recursive: true });
    const file = openSync(this.#path, "a", 0o600);
    this.#size = fstatSync(file).size;
    return file;
  }

  #rotate(): void {
    this.close();
    const rotated = `${this.#path}.1`;
    try {
      // In this order, a crash can leave a log without times, but never with the times of another log.
      rmSync(rotated, { force: true });
      rmSync(logTimesPath(rotated), { force: true });
      if (existsSync(logTimesPath(this.#path))) renameSync(logTimesPath(this.#path), logTimesPath(rotated));
      renameSync(this.#path, rotated);
      this.#size = 0;
    } catch {
      // The directory has been deleted. The next write recreates it, or counts the lost bytes.
    }
  }
}
