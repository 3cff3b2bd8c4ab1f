/**
 * Records which notifications were sent to an SDK on one request. A suspension lists what the handler is waiting for, but
 * not which of those notifications the SDK has already seen. An SDK suspends only after it has read the whole request, so it
 * has seen every notification recorded here. Any newer notification must wake the handler.
 *
 * As a result, each attempt after a suspension is caused by a notification that the previous attempt did not have. A handler
 * cannot be woken more often than there are notifications.
 */

import type { JournalEntry } from "@holdfast/engine";
import {
  CANCEL_SIGNAL_INDEX,
  getCompletionId,
  decodeMessage,
  isNotificationType,
  MessageType,
  type SuspensionMessage,
} from "@holdfast/protocol";

import { supportsFutures } from "./protocol-versions.ts";

export class SentNotifications {
  readonly #hasFutures: boolean;
  /** The number of signals per name, including those in the initial journal. */
  readonly #named = new Map<string, number>();
  /**
   * The IDs of the completions that were sent. This set is filled only for protocol versions with futures, whose SDKs keep
   * listing completed entries until the whole tree of futures is complete.
   */
  readonly #completions = new Set<number>();
  readonly #signals = new Set<number>();

  constructor(version: number) {
    this.#hasFutures = supportsFutures(version);
  }

  record({ type, body }: Pick<JournalEntry, "type" | "body">): void {
    if (type !== MessageType.Signal && !(this.#hasFutures && isNotificationType(type))) return;
    const message = decodeMessage(type, body);
    if (message.type !== MessageType.Signal) {
      this.recordCompletion(getCompletionId(message) ?? 0);
    } else if (message.signalName !== undefined) {
      this.#named.set(message.signalName, (this.#named.get(message.signalName) ?? 0) + 1);
    } else if (message.index !== undefined && message.index !== CANCEL_SIGNAL_INDEX) {
      // Cancels are excluded, because they can be repeated.
      this.#signals.add(message.index);
    }
  }

  recordCompletion(completionId: number): void {
    if (this.#hasFutures) this.#completions.add(completionId);
  }

  /**
   * Returns the suspension without the notifications that the SDK has seen. If nothing would remain, returns the suspension
   * unchanged, so that the state machine rejects it. If `hasEnded` is false, the request is still open and the SDK may have
   * missed some notifications, so none are removed.
   */
  withoutSent(suspension: SuspensionMessage, hasEnded: boolean): SuspensionMessage {
    const namedSignals = suspension.namedSignals.map(([name]) => [name, this.#named.get(name) ?? 0] as const);
    if (!this.#hasFutures || !hasEnded)
      return namedSignals.length === 0 ? suspension : { ...suspension, namedSignals };
    const completions = suspension.completions.filter((id) => !this.#completions.has(id));
    const signals = suspension.signals.filter((index) => !this.#signals.has(index));
    return completions.length + signals.length + namedSignals.length === 0
      ? suspension
      : { ...suspension, completions, signals, namedSignals };
  }
}
