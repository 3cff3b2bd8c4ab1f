import { closeSync, fstatSync, mkdirSync, openSync, renameSync, writeSync } from "node:fs";
import { dirname } from "node:path";

/** Size at which a log file is put aside. Together with the file that was put aside before, a log has at most twice as much. */
const LOG_BYTES_MAX = 10 * 1024 * 1024;

/** Begins the lines in a log that are not the program's. */
export const OWN_LINE = "[slipway] ";

const LINE_END = 10;
const PRIVATE_MODE = 0o600;

/**
 * A log file that never grows beyond its limit. When it is full, it becomes `NAME.1` and replaces that file, and a new one begins,
 * with a whole line if lines have any reasonable length.
 *
 * What cannot be written, because the disk is full for example, is left out, and the log says so as soon as it can: the program
 * whose output this is must not stop for its log.
 */
export class LimitedLog {
  readonly #path: string;
  readonly #bytesMax: number;
  #file: number | undefined = undefined;
  #size = 0;
  #lost = 0;

  constructor(path: string, bytesMax: number = LOG_BYTES_MAX) {
    this.#path = path;
    this.#bytesMax = bytesMax;
    this.#append(new Uint8Array()); // So that it can be followed before anything is written.
  }

  write(data: Uint8Array): void {
    const room = this.#bytesMax - this.#size;
    if (data.length <= room) {
      this.#append(data);
      return;
    }
    const cut = data.subarray(0, Math.max(room, 0)).lastIndexOf(LINE_END) + 1;
    if (cut > 0) this.#append(data.subarray(0, cut));
    this.#putAside();
    // A chunk of a pipe is far smaller than a file may be. Its rest fits.
    this.#append(data.subarray(cut));
  }

  /** Writes a line of Slipway's own. */
  note(text: string): void {
    this.write(new TextEncoder().encode(`${OWN_LINE}${text}\n`));
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  #append(data: Uint8Array): void {
    try {
      this.#file ??= this.#open();
      if (this.#lost > 0) {
        const note = `${OWN_LINE}${this.#lost} bytes of output could not be written here\n`;
        this.#size += writeSync(this.#file, note);
        this.#lost = 0;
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
    const file = openSync(this.#path, "a", PRIVATE_MODE);
    this.#size = fstatSync(file).size;
    return file;
  }

  #putAside(): void {
    this.close();
    try {
      renameSync(this.#path, `${this.#path}.1`);
      this.#size = 0;
    } catch {
      // Its folder has been deleted. The next write makes it again, or counts what is lost.
    }
  }
}
