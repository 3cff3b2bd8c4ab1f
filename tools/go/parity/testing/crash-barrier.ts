import type { Victim } from "./program.ts";

/** Shares each crash among all runs. It happens when every unfinished run waits for it, so it hits each at a known point. */
export class CrashBarrier {
  nextVictim: Victim = "handlers";
  readonly #crash: (victim: Victim) => Promise<void>;
  #unfinished: number;
  #waiting = 0;
  #round = Promise.withResolvers<Victim>();

  constructor(runs: number, crash: (victim: Victim) => Promise<void>) {
    this.#unfinished = runs;
    this.#crash = crash;
  }

  /** Resolves when the victim of the next crash is running again. */
  wait(): Promise<Victim> {
    const { promise } = this.#round;
    this.#waiting++;
    this.#crashIfAllWait();
    return promise;
  }

  leave(): void {
    this.#unfinished--;
    this.#crashIfAllWait();
  }

  #crashIfAllWait(): void {
    if (this.#waiting === 0 || this.#waiting < this.#unfinished) return;
    const [victim, round] = [this.nextVictim, this.#round];
    this.nextVictim = victim === "server" ? "handlers" : "server";
    this.#waiting = 0;
    this.#round = Promise.withResolvers();
    this.#crash(victim).then(() => round.resolve(victim), round.reject);
  }
}
