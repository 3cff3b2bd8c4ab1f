/** Wraps a product transport and reports the messages in both directions. */

import type { JournalEntry } from "@holdfast/engine";
import type { StartMessage } from "@holdfast/protocol";
import type {
  RestateAttemptInfo,
  SdkSession,
  SessionListener,
  DeploymentLink,
} from "@holdfast/server/internals";

import type { Effect } from "../invariants/world-event.ts";

export class ObservedTransport implements DeploymentLink {
  /** Only the native transport is simulated. */
  readonly handsOver = true;
  readonly #transport: DeploymentLink;
  readonly #deployment: string;
  readonly #life: number;
  readonly #emit: (event: Effect) => void;
  readonly #sending: ((life: number, invocation: string) => void) | undefined;
  readonly #attemptOf: (invocation: string) => number;

  constructor(
    transport: DeploymentLink,
    context: {
      readonly deployment: string;
      readonly life: number;
      readonly emit: (event: Effect) => void;
      /**
       * Called when the transport writes an attempt to a connection. The transport might have had to wait for the connection
       * first.
       */
      readonly sending: ((life: number, invocation: string) => void) | undefined;
      /** Returns the number of the attempt that is being started. */
      readonly attemptOf: (invocation: string) => number;
    },
  ) {
    this.#transport = transport;
    this.#deployment = context.deployment;
    this.#life = context.life;
    this.#emit = context.emit;
    this.#sending = context.sending;
    this.#attemptOf = context.attemptOf;
  }

  open(
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
    restate: RestateAttemptInfo,
  ): SdkSession {
    // The replay check before a restart is not an attempt, so no record starts it. `replay-checks.ts` observes it.
    if (start.isTrial === true) return this.#transport.open(start, journal, listener, restate);
    const invocation = start.invocationId;
    const attempt = this.#attemptOf(invocation);
    const of = { life: this.#life, invocation, attempt };
    this.#emit({
      kind: "attempt-started",
      ...of,
      deployment: this.#deployment,
      knownEntries: start.knownEntries,
      journal,
    });
    const observed: SessionListener = {
      onMessage: (message, body, bytes) => {
        this.#emit({ kind: "received", ...of, message });
        listener.onMessage(message, body, bytes);
      },
      onLost: (code, reason, reached, next) => listener.onLost(code, reason, reached, next),
    };
    // The transport iterates over the journal only at the moment when it sends the journal, so hook the iterator to detect
    // the send.
    const watched = Object.assign([...journal], {
      [Symbol.iterator]: () => {
        this.#sending?.(this.#life, invocation);
        return journal.values();
      },
    });
    const session = this.#transport.open(start, watched, observed, restate);
    return {
      deliver: (entry) => {
        this.#emit({ kind: "delivered", ...of, entry });
        session.deliver(entry);
      },
      ackRun: (completionId, entry, links) => {
        this.#emit({ kind: "run-acked", ...of, completionId });
        session.ackRun(completionId, entry, links);
      },
      requestSuspend: (drains) => session.requestSuspend(drains),
      suspendEarly: (kind) => session.suspendEarly?.(kind),
      requestAwaited: () => session.requestAwaited(),
      abort: (reason) => session.abort(reason),
      consumed: (bytes) => session.consumed(bytes),
    };
  }

  send(): void {
    this.#transport.send();
  }

  get isReachable(): boolean {
    return this.#transport.isReachable;
  }

  get sessionsMax(): number | undefined {
    return this.#transport.sessionsMax;
  }

  close(): void {
    this.#transport.close();
  }

  async closeAndWait(ms: number): Promise<void> {
    await this.#transport.closeAndWait?.(ms);
  }
}
