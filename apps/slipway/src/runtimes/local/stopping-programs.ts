/** Identifies a program in a deployment's directory. */
export interface ProgramRef {
  readonly deployment: string;
  /** The program's name in that directory. */
  readonly name: string;
}

/**
 * Tracks the programs on this machine that have been asked to stop and have not exited yet. All regions share it, because
 * they share files.
 */
export class StoppingPrograms {
  readonly #ends = new Map<Promise<void>, ProgramRef>();

  add(departure: ProgramRef, ended: Promise<void>): void {
    const end = ended.finally(() => this.#ends.delete(end));
    this.#ends.set(end, departure);
    end.catch(() => undefined); // Callers that await it receive the error.
  }

  /** Returns the exit promises of the programs that match `matches`. */
  of(matches: (departure: ProgramRef) => boolean): readonly Promise<void>[] {
    return [...this.#ends].filter(([, departure]) => matches(departure)).map(([end]) => end);
  }
}
