/** Records the timings of a handler with a large number of steps. Shared by all contenders. */
import type { Control } from "./control.ts";

/** The first steps are skipped because they include warm-up costs. */
const EARLY_FROM = 5;
const EARLY_TO = 105;
const LATE_STEPS = 500;

export interface LongRun {
  /** Called after each step completes. Steps are numbered from 1. */
  passed(step: number): void;
}

/**
 * Call this at the start of the handler. The first attempt measures the cost per step, and a later attempt measures the
 * replay time.
 */
export function longRun(control: Control, token: string, steps: number, isReplay: boolean): LongRun {
  const enteredAt = performance.now();
  let earlyFrom = 0;
  let lateFrom = 0;
  return {
    passed: (step) => {
      if (step === EARLY_FROM) earlyFrom = performance.now();
      if (step === steps - LATE_STEPS) lateFrom = performance.now();
      if (isReplay) {
        if (step === steps) control.note(`replay ${token}`, performance.now() - enteredAt);
        return;
      }
      if (step === EARLY_TO)
        control.note(`early ${token}`, (performance.now() - earlyFrom) / (EARLY_TO - EARLY_FROM));
      if (step === steps) control.note(`late ${token}`, (performance.now() - lateFrom) / LATE_STEPS);
    },
  };
}
