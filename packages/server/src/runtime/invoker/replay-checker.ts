/** Runs replay checks: sends journals to a deployment's code and collects the verdicts. */

import type { JournalEntry } from "@holdfast/engine";
import { noResponseFinding, parseReplayVerdict, type StartMessage, type Verdict } from "@holdfast/protocol";

import type { Clock } from "../../base/index.ts";
import { InProcessTransport } from "./in-process-transport.ts";
import { UNTRACED, type DeploymentLink } from "./transport.ts";

/**
 * The maximum time that may pass without any verdict from the deployment. An individual check can take longer, because the
 * SDK queues checks. The SDK's own timeout for a handler is much shorter, but cannot fire if the handler blocks the thread.
 */
const RESPONSE_MS_MAX = 15_000;
const SILENT = `no response within ${RESPONSE_MS_MAX / 1_000} s. A handler may be stuck in a synchronous loop: restart its process`;

/** The retry limit for rejected checks. A process rejects a replay check while it is at its attempt limit. */
const REJECTIONS_MAX = 100;
const REJECTION_PAUSE_MS = 100;

/**
 * The maximum number of concurrent checks in a remote process. The number is limited because real calls queue behind the
 * checks. A check stops counting toward the limit after `BUSY_MS`, because the SDK waits briefly before it returns some
 * verdicts.
 */
const BUSY_MAX = 16;
const BUSY_MS = 10;

export class ReplayChecker {
  readonly #transport: DeploymentLink | undefined;
  readonly #clock: Pick<Clock, "after" | "soon">;
  /**
   * The failure that stopped further checks, if any. Without this, every further check would wait for the timeout and fail
   * in the same way.
   */
  #stopReason: string | undefined;
  #verdicts = 0;
  readonly #busy = new Set<Promise<void>>();

  /**
   * `transport` must be dedicated to replay checks, so that no attempt queues behind a journal. It is undefined if the
   * deployment's code is not running in this process.
   */
  constructor(transport: DeploymentLink | undefined, clock: Pick<Clock, "after" | "soon">) {
    this.#transport = transport;
    this.#clock = clock;
  }

  /** Runs one replay check. Never rejects. Await `whenReady` before starting the next check. */
  check(start: StartMessage, journal: readonly JournalEntry[]): Promise<Verdict> {
    const verdict = this.#requestVerdict(start, journal, 0);
    const busy = new Promise<void>((resolve) => {
      const end = (): void => {
        stopTimer?.();
        this.#busy.delete(busy);
        resolve();
      };
      const stopTimer = this.#isInProcess ? undefined : this.#clock.after(BUSY_MS, end);
      if (this.#isInProcess) this.#clock.soon(end);
      void verdict.then(end);
    });
    this.#busy.add(busy);
    return verdict;
  }

  /**
   * Resolves when the deployment can accept another check. In-process checks run one at a time, so that they count as
   * background work on the engine's thread.
   */
  async whenReady(): Promise<void> {
    const [oldest] = this.#busy;
    if (this.#busy.size >= (this.#isInProcess ? 1 : BUSY_MAX)) await oldest;
  }

  /** @deprecated Use `check`. */
  judge(start: StartMessage, journal: readonly JournalEntry[]): Promise<Verdict> {
    return this.check(start, journal);
  }

  /** @deprecated Use `whenReady`. */
  room(): Promise<void> {
    return this.whenReady();
  }

  get #isInProcess(): boolean {
    return this.#transport instanceof InProcessTransport;
  }

  #requestVerdict(
    start: StartMessage,
    journal: readonly JournalEntry[],
    rejections: number,
  ): Promise<Verdict> {
    const transport = this.#transport;
    if (transport === undefined || this.#stopReason !== undefined)
      return Promise.resolve(
        noResponseFinding(this.#stopReason ?? "the deployment's code is not running in this process"),
      );
    return new Promise((resolve) => {
      const end = (verdict: Verdict | Promise<Verdict>): void => {
        stopTimer();
        session.abort("the replay check has finished");
        resolve(verdict);
      };
      const watch = (verdictsBefore: number): (() => void) =>
        this.#clock.after(RESPONSE_MS_MAX, () => {
          if (this.#verdicts > verdictsBefore) stopTimer = watch(this.#verdicts);
          else end(noResponseFinding((this.#stopReason = SILENT)));
        });
      let stopTimer = watch(this.#verdicts);
      const session = transport.open(
        start,
        journal,
        {
          onMessage: (message) => {
            this.#verdicts += 1;
            end(parseReplayVerdict(message));
          },
          onLost: (_code, reason, reached) => {
            if (!transport.isReachable || rejections === REJECTIONS_MAX) this.#stopReason = reason;
            if (reached || this.#stopReason !== undefined) end(noResponseFinding(reason));
            else end(this.#pause().then(() => this.#requestVerdict(start, journal, rejections + 1)));
          },
        },
        UNTRACED,
      );
    });
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => void this.#clock.after(REJECTION_PAUSE_MS, resolve));
  }

  close(): void {
    this.#transport?.close();
  }
}
