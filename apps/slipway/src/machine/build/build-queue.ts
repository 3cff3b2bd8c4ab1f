import type { BuildRequest, QueuePlace } from "../../model/interfaces/builder.ts";
import type { BuildLimits } from "./build-limits.ts";

/** How often the queue looks again while builds wait, ms: those that run grow older, and may free memory. */
const LOOK_MS = 1_000;

type Wanted = Pick<BuildRequest, "deployment" | "project" | "priority">;

export interface BuildQueueOptions extends Pick<BuildLimits, "atOnce" | "atMost" | "turnMs"> {
  /** Whether the machine has room for more builds than `atOnce`. */
  readonly hasRoom: () => boolean;
  readonly now?: () => number;
}

interface Waiting extends Wanted {
  readonly begin: () => void;
}

/**
 * Lets a few builds run at a time. Nobody can tell a slow build from one that hangs, so none is ended for another. But after its turn,
 * a build no longer counts against other projects, nor that of a preview against its production.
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
  async run<Result>(wanted: Wanted, signal: AbortSignal, work: () => Promise<Result>): Promise<Result> {
    const entry = await this.#turn(wanted, signal);
    try {
      return await work();
    } finally {
      this.#running.delete(entry);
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
      const entry = { ...wanted, begin };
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
      this.#waiting.delete(entry);
      this.#running.set(entry, this.#options.now());
      entry.begin();
    }
    if (this.#waiting.size > 0) this.#timer = setTimeout(() => this.#next(), LOOK_MS).unref();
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
  #inTheWayOf(wanted: Wanted): readonly Wanted[] {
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

function isPreview({ priority }: Wanted): boolean {
  return priority === "preview";
}
