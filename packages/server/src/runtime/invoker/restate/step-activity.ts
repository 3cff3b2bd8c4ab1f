/**
 * Tracks whether a Restate SDK handler is waiting for a step that a cancellation could interrupt.
 *
 * A step without a result is not enough, because these SDKs execute a step only once the handler awaits it. For example, a
 * replay does not execute a step that has lost a race, and that handler must still suspend.
 */
import { isCancelSignal, type JournalEntry } from "@holdfast/engine";
import { isCommandType, MessageType } from "@holdfast/protocol";

import { readAwaitingOn } from "./incoming-message.ts";
import { hasFutures } from "./protocol-versions.ts";

export class StepActivity {
  readonly #hasReports: boolean;
  /** The SDK's encoded report of what the handler is waiting for, unless a later message may have ended that wait. */
  #report: Uint8Array | undefined;
  /** True if the only notifications since the latest step was issued are step results. */
  #isStepLatest = false;
  #isCancelled = false;

  constructor(protocolVersion: number, journal: readonly JournalEntry[]) {
    this.#hasReports = hasFutures(protocolVersion);
    for (const entry of journal) this.sent(entry);
  }

  sent(entry: JournalEntry): void {
    this.#report = undefined;
    if (entry.type === MessageType.Run) this.#isStepLatest = true;
    else if (!isCommandType(entry.type) && entry.type !== MessageType.RunCompletion)
      this.#isStepLatest = false;
    this.#isCancelled ||= isCancelSignal(entry);
  }

  received(type: number): void {
    if (type !== MessageType.Run) return;
    this.#report = undefined;
    this.#isStepLatest = true;
  }

  reported(report: Uint8Array): void {
    this.#report = report;
  }

  /** `openSteps` has the completion IDs of the steps that have no result. */
  awaitsAny(openSteps: ReadonlySet<number>): boolean {
    // A repeated cancellation is delivered after a suspension.
    if (openSteps.size === 0 || this.#isCancelled) return false;
    if (!this.#hasReports) return this.#isStepLatest;
    // SDKs may omit the report while a step is executing.
    if (this.#report === undefined) return true;
    return readAwaitingOn(this.#report)?.completions.some((id) => openSteps.has(id)) === true;
  }
}
