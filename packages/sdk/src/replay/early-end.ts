/**
 * Decides when an attempt may end before its handler returns: when all code has run that can, and the handler only waits, or a
 * step has to be retried.
 */
import { MessageType, type EngineEnd } from "@holdfast/protocol";

import type { Environment } from "./environment.ts";
import type { Operation } from "./operation.ts";
import type { RunStep } from "./run-step.ts";
import { decideEnd, type EndDecision } from "./suspension.ts";

export interface EarlyEndHost {
  readonly environment: Environment;
  /** Code that the last notification started may still be running. */
  readonly isInMotion: boolean;
  /** The replay is over, and every notification that has arrived was delivered. */
  readonly isUpToDate: boolean;
  readonly isDraining: boolean;
  /** Operations that the handler waits for. */
  awaited(): readonly Operation[];
  /** Steps that have started and are not settled. */
  activeSteps(): readonly RunStep[];
  /** Number of the present round. Operations that begin now belong to it. */
  readonly round: number;
  endEarly(decision: Exclude<EndDecision, { readonly kind: "stay" }>, awaited: readonly Operation[]): void;
}

export class EarlyEnd {
  readonly #host: EarlyEndHost;
  /** The engine has asked for a suspension. */
  #isRequested = false;
  /** There is a reason to end the attempt without a request of the engine: a long wait, or a failed step. */
  #hasReason = false;
  #isScheduled = false;
  #isClosed = false;
  #stopPatience: (() => void) | undefined = undefined;

  constructor(host: EarlyEndHost) {
    this.#host = host;
  }

  request(): void {
    this.#isRequested = true;
    this.#schedule();
  }

  /** Call when a wait begins that ends at `until`, as `Environment.elapsed` counts. A long one is a reason to end the attempt. */
  noteWait(until: number): void {
    const { elapsed, suspendSleepMs } = this.#host.environment;
    if (until - elapsed() >= suspendSleepMs) this.noteReason();
  }

  noteReason(): void {
    this.#hasReason = true;
    this.#schedule();
  }

  /** Call when something has changed that the decision depends on. */
  lookAgain(): void {
    if (this.#isRequested || this.#hasReason) this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#stopPatience?.();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isClosed) return;
    this.#isScheduled = true;
    this.#host.environment.turns.whenQuiet(() => {
      this.#isScheduled = false;
      if (this.#isClosed) return;
      // An earlier callback of the same quiet moment may have delivered a notification.
      if (this.#host.isInMotion) this.#schedule();
      else if (this.#host.isUpToDate) this.#decide();
    });
  }

  #decide(): void {
    const { environment } = this.#host;
    const awaited = this.#host.awaited();
    const active = this.#host.activeSteps();
    const { round, isDraining } = this.#host;
    const decision = decideEnd({
      environment,
      awaited,
      active,
      round,
      isDraining,
      isRequested: this.#isRequested,
    });
    if (decision.kind !== "stay") this.#host.endEarly(decision, awaited);
    else if (decision.lookAgainMs !== undefined) this.#lookAgainIn(decision.lookAgainMs);
  }

  #lookAgainIn(ms: number): void {
    this.#stopPatience ??= this.#host.environment.timers.set(ms, () => {
      this.#stopPatience = undefined;
      this.#schedule();
    });
  }
}

/**
 * Ends an attempt without a failure, so that the next one begins at once. Engines of every version do that after a suspension on
 * a completion id that is not open. They refuse it if the attempt has added nothing to the journal; such an attempt is given back.
 */
export function handOver(engine: EngineEnd, hasAddedEntries: boolean, unusedId: number): void {
  if (hasAddedEntries)
    engine.receive({ type: MessageType.Suspension, completions: [unusedId], signals: [], namedSignals: [] });
  else engine.closed("this process is shutting down");
}
