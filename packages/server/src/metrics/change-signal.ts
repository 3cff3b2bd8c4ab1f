/** Tells the history that a meter is about to change, so that the history needs no timer while the server is idle. */

export class ChangeSignal {
  /** May be called while a record is applied, so it must not submit records. */
  listener: ((at: number) => void) | undefined;
  /** Changes before this time are not reported. At 0, every change is reported, including those without a time. */
  mutedUntil = 0;

  /** Call before the change. `at` is its time in epoch ms, if the caller knows it without reading the clock. */
  changing(at = 0): void {
    if (at >= this.mutedUntil) this.listener?.(at);
  }
}
