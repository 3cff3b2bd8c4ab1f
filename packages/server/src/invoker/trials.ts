/** Asks the code behind a wire for verdicts on journals. */

import type { JournalEntry } from "@holdfast/engine";
import { noAnswer, verdictIn, type StartMessage, type Verdict } from "@holdfast/protocol";

import type { Clock } from "../base/clock.ts";
import type { Wire } from "./wire.ts";

/** How long a trial may take, ms. The SDK gives up on a handler much earlier, unless the handler keeps its thread. */
const ANSWER_MS_MAX = 15_000;
const SILENT = `no answer within ${ANSWER_MS_MAX / 1_000} s. A handler may be in a loop without await: restart its process`;

/** A process refuses a trial while it has as many attempts as it allows. */
const REFUSALS_MAX = 100;
const REFUSAL_PAUSE_MS = 100;

const NOT_TRACED = { version: 0, trace: () => ({}) };

export class Trials {
  readonly #wire: Wire | undefined;
  readonly #clock: Pick<Clock, "after">;
  /** Why no further trial is begun. Each would fail in the same way, and take its time. */
  #givenUp: string | undefined;

  /** `wire` carries nothing else, so that no attempt waits behind a journal. Undefined for a program that does not run here. */
  constructor(wire: Wire | undefined, clock: Pick<Clock, "after">) {
    this.#wire = wire;
    this.#clock = clock;
  }

  /** Never rejects. */
  judge(start: StartMessage, journal: readonly JournalEntry[], refusals = 0): Promise<Verdict> {
    const wire = this.#wire;
    if (wire === undefined || this.#givenUp !== undefined)
      return Promise.resolve(noAnswer(this.#givenUp ?? "its program does not run here"));
    return new Promise((resolve) => {
      const end = (verdict: Verdict | Promise<Verdict>): void => {
        stopTimer();
        session.abort("the trial is over");
        resolve(verdict);
      };
      const stopTimer = this.#clock.after(ANSWER_MS_MAX, () => end(noAnswer((this.#givenUp = SILENT))));
      const session = wire.open(
        start,
        journal,
        {
          onMessage: (message) => end(verdictIn(message)),
          onLost: (_code, reason, reached) => {
            if (!wire.isReachable || refusals === REFUSALS_MAX) this.#givenUp = reason;
            if (reached || this.#givenUp !== undefined) end(noAnswer(reason));
            else end(this.#pause().then(() => this.judge(start, journal, refusals + 1)));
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
