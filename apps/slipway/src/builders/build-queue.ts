import { TerminalError } from "@holdfast/sdk";

import type { BuildRequest, QueuePlace } from "../model/interfaces/builder.ts";
import type { BuildLimits } from "./build-limits.ts";

/** How often the queue looks again while builds wait, ms: those that run grow older, and may free memory. */
const LOOK_MS = 1_000;

type Wanted = Pick<BuildRequest, "deployment" | "project" | "priority" | "succession">;

export interface BuildQueueOptions extends Pick<BuildLimits, "atOnce" | "atMost" | "turnMs"> {
  /** Whether the machine has room for more builds than `atOnce`. */
  readonly hasRoom: () => boolean;
  readonly now?: () => number;
}

interface Waiting extends Wanted {
  readonly begin: () => void;
  readonly superseded: AbortController;
  /** The build that gets this build's slot. */
  successor?: Waiting | undefined;
  /** Its `supersede` has returned false, so it waits for a free slot. */
  hasDeclined?: boolean;
}

/**
 * Limits the number of concurrent builds. After its turn, a build no longer counts against other projects, and a preview's build no longer
 * counts against production. A slow build looks like one that hangs, so a build is stopped only for a later one of the same environment.
 */
export class BuildQueue {
  readonly #options: Required<BuildQueueOptions>;
  /** With the time at which each has begun. */
  readonly #running = new Map<Waiting, number>();
  readonly #waiting = new Set<Waiting>();
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(options: BuildQueueOptions) {
    this.#options = { now: () => performance.now(), ...options };
  }

  /** Undefined if the deployment does not wait. */
  placeOf(deployment: string): QueuePlace | undefined {
    const waiting = this.#inOrder();
    const own = waiting.find((one) => one.deployment === deployment);
    if (own === undefined) return undefined;
    return { place: waiting.indexOf(own) + 1, behind: this.#inTheWayOf(own).map((one) => one.deployment) };
  }

  /** Does the work when its turn has come. Rejects with the signal's reason if it aborts before. */
  async run<Result>(
    wanted: Wanted,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    const entry = await this.#turn(wanted, signal);
    try {
      return await work(AbortSignal.any([signal, entry.superseded.signal]));
    } catch (error) {
      entry.superseded.signal.throwIfAborted();
      throw error;
    } finally {
      this.#running.delete(entry);
      if (entry.successor !== undefined && this.#waiting.has(entry.successor)) this.#begin(entry.successor);
      this.#next();
    }
  }

  #turn(wanted: Wanted, signal: AbortSignal): Promise<Waiting> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const leave = (): void => {
        this.#waiting.delete(entry);
        reject(signal.reason as Error);
      };
      const begin = (): void => {
        signal.removeEventListener("abort", leave);
        resolve(entry);
      };
      const entry = { ...wanted, begin, superseded: new AbortController() };
      signal.addEventListener("abort", leave, { once: true });
      this.#waiting.add(entry);
      this.#next();
    });
  }

  #next(): void {
    clearTimeout(this.#timer);
    for (;;) {
      const entry = this.#inOrder().find((one) => this.#inTheWayOf(one).length === 0);
      if (entry === undefined) break;
      this.#begin(entry);
    }
    for (const entry of this.#waiting) void this.#takeOver(entry);
    if (this.#waiting.size > 0) this.#timer = setTimeout(() => this.#next(), LOOK_MS).unref();
  }

  #begin(entry: Waiting): void {
    this.#waiting.delete(entry);
    this.#running.set(entry, this.#options.now());
    entry.begin();
  }

  /**
   * Stops the newest running build of the entry's environment if only builds past their turn block the entry. Any older build continues,
   * so that frequent deployments do not keep every build from finishing.
   */
  async #takeOver(entry: Waiting): Promise<void> {
    const { succession } = entry;
    if (succession === undefined || entry.hasDeclined === true) return;
    const { now, turnMs } = this.#options;
    const blocking = this.#inTheWayOf(entry);
    if (blocking.some((one) => now() - (this.#running.get(one) ?? 0) < turnMs)) return;
    const [newest] = blocking
      .filter((one) => one.succession?.environment === succession.environment)
      .toSorted((a, b) => numberOf(b) - numberOf(a));
    if (newest === undefined || newest.successor !== undefined || numberOf(newest) >= succession.number)
      return;
    newest.successor = entry;
    // After an error, the next check of the queue retries.
    const isSuperseded = await succession.supersede(newest.deployment).catch(() => undefined);
    if (isSuperseded === true) {
      const message = `The build was stopped because ${entry.deployment} needed its slot.`;
      newest.superseded.abort(new TerminalError(message, { code: "superseded_by_newer", status: 409 }));
    } else {
      newest.successor = undefined;
      entry.hasDeclined = isSuperseded === false;
    }
  }

  /** Production goes before previews, then projects of which less is being built, then in the order of arrival. */
  #inOrder(): readonly Waiting[] {
    const running = [...this.#running.keys()];
    const share = ({ project }: Wanted): number => running.filter((one) => one.project === project).length;
    return [...this.#waiting].toSorted(
      (a, b) => Number(isPreview(a)) - Number(isPreview(b)) || share(a) - share(b),
    );
  }

  /** The running builds that keep one from beginning. */
  #inTheWayOf(wanted: Wanted): readonly Waiting[] {
    const { atOnce, atMost, turnMs, hasRoom, now } = this.#options;
    if (this.#running.size < atOnce) return [];
    if (this.#running.size >= atMost || !hasRoom()) return [...this.#running.keys()];
    const counted = [...this.#running].filter(
      ([one, begunAt]) =>
        now() - begunAt < turnMs ||
        (one.project === wanted.project && (isPreview(wanted) || !isPreview(one))),
    );
    return counted.length < atOnce ? [] : counted.map(([one]) => one);
  }
}

function numberOf({ succession }: Wanted): number {
  return succession?.number ?? 0;
}

function isPreview({ priority }: Wanted): boolean {
  return priority === "preview";
}
