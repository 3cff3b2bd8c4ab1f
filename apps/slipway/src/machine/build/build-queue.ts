export type Priority = "production" | "preview";

interface Waiting {
  readonly deployment: string;
  readonly priority: Priority;
  readonly begin: () => void;
}

/** Lets a few builds run at a time. Production goes before previews, then they come in the order of their arrival. */
export class BuildQueue {
  readonly #atOnce: number;
  #running = 0;
  #waiting: readonly Waiting[] = [];

  constructor(atOnce: number) {
    this.#atOnce = atOnce;
  }

  /** Place from 1, or undefined if the deployment does not wait. */
  placeOf(deployment: string): number | undefined {
    const index = this.#waiting.findIndex((one) => one.deployment === deployment);
    return index === -1 ? undefined : index + 1;
  }

  /** Does the work when its turn has come. Rejects with the signal's reason if it aborts before. */
  async run<Result>(
    deployment: string,
    priority: Priority,
    signal: AbortSignal,
    work: () => Promise<Result>,
  ): Promise<Result> {
    await this.#turn(deployment, priority, signal);
    try {
      return await work();
    } finally {
      this.#running -= 1;
      this.#next();
    }
  }

  #turn(deployment: string, priority: Priority, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const leave = (): void => {
        this.#waiting = this.#waiting.filter((one) => one !== entry);
        reject(signal.reason as Error);
      };
      const begin = (): void => {
        signal.removeEventListener("abort", leave);
        resolve();
      };
      const entry = { deployment, priority, begin };
      signal.addEventListener("abort", leave, { once: true });
      const all = [...this.#waiting, entry];
      this.#waiting = [
        ...all.filter((one) => one.priority === "production"),
        ...all.filter((one) => one.priority === "preview"),
      ];
      this.#next();
    });
  }

  #next(): void {
    const [first, ...others] = this.#waiting;
    if (first === undefined || this.#running >= this.#atOnce) return;
    this.#waiting = others;
    this.#running += 1;
    first.begin();
  }
}
