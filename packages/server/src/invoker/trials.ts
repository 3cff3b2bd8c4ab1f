/** Asks the code behind a wire for verdicts on journals. */

import type { JournalEntry } from "@holdfast/engine";
import { noAnswer, verdictIn, type StartMessage, type Verdict } from "@holdfast/protocol";

import type { Clock } from "../base/clock.ts";
import { InProcessWire } from "./in-process-wire.ts";
import type { Wire } from "./wire.ts";

/**
 * How long the code may give no verdict at all, ms. A single trial can take longer, because the SDK queues them. The SDK gives up on a
 * handler much earlier, unless the handler blocks its thread.
 */
const ANSWER_MS_MAX = 15_000;
const SILENT = `no answer within ${ANSWER_MS_MAX / 1_000} s. A handler may be in a loop without await: restart its process`;

/** A process refuses a trial while it has as many attempts as it allows. */
const REFUSALS_MAX = 100;
const REFUSAL_PAUSE_MS = 100;

/**
 * Most trials that another process may be busy with, because its calls wait behind them. One that has taken longer than `BUSY_MS` no
 * longer counts: the SDK waits a moment before some verdicts.
 */
const BUSY_MAX = 16;
const BUSY_MS = 10;

const NOT_TRACED = { version: 0, trace: () => ({}) };

export class Trials {
  readonly #wire: Wire | undefined;
  readonly #clock: Pick<Clock, "after" | "soon">;
  /** Why no further trial is begun. Each would fail in the same way, and take its time. */
  #givenUp: string | undefined;
  #verdicts = 0;
  readonly #busy = new Set<Promise<void>>();

  /** `wire` carries nothing else, so that no attempt waits behind a journal. Undefined for a program that does not run here. */
  constructor(wire: Wire | undefined, clock: Pick<Clock, "after" | "soon">) {
    this.#wire = wire;
    this.#clock = clock;
  }

  /** Never rejects. Wait for `room` before the next one. */
  judge(start: StartMessage, journal: readonly JournalEntry[]): Promise<Verdict> {
    const verdict = this.#ask(start, journal, 0);
    const busy = new Promise<void>((resolve) => {
      const end = (): void => {
        stopTimer?.();
        this.#busy.delete(busy);
        resolve();
      };
      const stopTimer = this.#isHere ? undefined : this.#clock.after(BUSY_MS, end);
      if (this.#isHere) this.#clock.soon(end);
      void verdict.then(end);
    });
    this.#busy.add(busy);
    return verdict;
  }

  /** Resolves when the code can take another trial. On the engine's own thread that is one at a time, so that it counts as spare time. */
  async room(): Promise<void> {
    const [oldest] = this.#busy;
    if (this.#busy.size >= (this.#isHere ? 1 : BUSY_MAX)) await oldest;
  }

  get #isHere(): boolean {
    return this.#wire instanceof InProcessWire;
  }

  #ask(start: StartMessage, journal: readonly JournalEntry[], refusals: number): Promise<Verdict> {
    const wire = this.#wire;
    if (wire === undefined || this.#givenUp !== undefined)
      return Promise.resolve(noAnswer(this.#givenUp ?? "its program does not run here"));
    return new Promise((resolve) => {
      const end = (verdict: Verdict | Promise<Verdict>): void => {
        stopTimer();
        session.abort("the trial is over");
        resolve(verdict);
      };
      const watch = (verdictsBefore: number): (() => void) =>
        this.#clock.after(ANSWER_MS_MAX, () => {
          if (this.#verdicts > verdictsBefore) stopTimer = watch(this.#verdicts);
          else end(noAnswer((this.#givenUp = SILENT)));
        });
      let stopTimer = watch(this.#verdicts);
      const session = wire.open(
        start,
        journal,
        {
          onMessage: (message) => {
            this.#verdicts += 1;
            end(verdictIn(message));
          },
          onLost: (_code, reason, reached) => {
            if (!wire.isReachable || refusals === REFUSALS_MAX) this.#givenUp = reason;
            if (reached || this.#givenUp !== undefined) end(noAnswer(reason));
            else end(this.#pause().then(() => this.#ask(start, journal, refusals + 1)));
          },
        },
        NOT_TRACED,
      );
    });
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => void this.#clock.after(REFUSAL_PAUSE_MS, resolve));
  }

  close(): void {
    this.#wire?.close();
  }
}
