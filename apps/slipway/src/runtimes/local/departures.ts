/** A program in the folder of a deployment. */
export interface Departure {
  readonly deployment: string;
  /** Its name in that folder. */
  readonly name: string;
}

/** The programs on this machine that have been asked to end, and have not yet. All regions share it, as they share the files. */
export class Departures {
  readonly #ends = new Map<Promise<void>, Departure>();

  add(departure: Departure, ended: Promise<void>): void {
    const end = ended.finally(() => this.#ends.delete(end));
    this.#ends.set(end, departure);
    end.catch(() => undefined); // Callers that wait for it get the error.
  }

  /** The ends of those that are meant. */
  of(isMeant: (departure: Departure) => boolean): readonly Promise<void>[] {
    return [...this.#ends].filter(([, departure]) => isMeant(departure)).map(([end]) => end);
  }
}
