/** Determines whether an earlier attempt may have executed a step. See `StartMessage.lostEntries`. */
import { MessageType, type EngineMessage, type StartMessage } from "@holdfast/protocol";

import { isNotificationOrAck } from "./incoming-messages.ts";
import { isSchemaSignal } from "./schema-notes.ts";

export class InterruptedAttempts {
  readonly #failedEntries: number;
  readonly #lostEntries: number;
  #entries = 0;
  /** The index of the last command that was recorded before an attempt failed or was lost. */
  #lastCommand = 0;
  /** The position of the last notification that a lost attempt can have received. */
  #lastPosition = 0;

  /** Returns undefined if no earlier attempt failed or was lost. */
  static of({
    failedEntries = 0,
    lostEntries,
    attempt,
    knownEntries,
  }: StartMessage): InterruptedAttempts | undefined {
    // An older engine does not say how the earlier attempts ended.
    const lost = lostEntries ?? (attempt > 1 ? knownEntries : 0);
    const failed = Math.max(failedEntries, lost);
    return failed === 0 ? undefined : new InterruptedAttempts(failed, lost);
  }

  private constructor(failedEntries: number, lostEntries: number) {
    this.#failedEntries = failedEntries;
    this.#lostEntries = lostEntries;
  }

  /** Call for each entry of the stored journal. */
  load(message: EngineMessage): void {
    this.#entries += 1;
    if (this.#entries > this.#failedEntries || isSchemaSignal(message) || message.type === MessageType.Input)
      return;
    if (!isNotificationOrAck(message)) this.#lastCommand += 1;
    else if (this.#entries <= this.#lostEntries) this.#lastPosition += 1;
  }

  /** Returns true if an attempt failed or was lost after this command was recorded. */
  follow(commandIndex: number): boolean {
    return commandIndex <= this.#lastCommand;
  }

  /** Returns true if a lost attempt may have had every notification that the handler has received. */
  mayHaveReached(receivedPosition: number): boolean {
    return this.#lostEntries > 0 && receivedPosition <= this.#lastPosition;
  }
}
