import { TerminalError } from "@holdfast/sdk/v1";

import type { BuildRequest, BuildQueuePosition } from "../model/interfaces/builder.ts";
import type { BuildLimits } from "./build-limits.ts";

/**
 * The interval between queue checks while builds are waiting. Between checks, a running build can exceed `sliceMs` or free
 * memory.
 */
const POLL_MS = 1_000;

type SlotRequest = Pick<BuildRequest, "deployment" | "project" | "priority" | "succession">;

export interface BuildQueueOptions extends Pick<BuildLimits, "atOnce" | "atMost" | "sliceMs"> {
  /** Returns whether the machine has capacity for more than `atOnce` builds. */
  readonly hasCapacity: () => boolean;
  readonly now?: () => number;
}

interface QueueEntry extends SlotRequest {
  readonly begin: () => void;
  readonly superseded: AbortController;
  /** The waiting build that takes over this build's slot when this build ends. */
  successor?: QueueEntry | undefined;
  /** True if this build's `supersede` returned false, in which case the build has to wait for a free slot. */
  hasDeclined?: boolean;
}

/**
 * Limits the number of concurrent builds. Once a build has run for `sliceMs`, it no longer counts toward the limit for other
 * projects. A preview build then also stops counting toward the limit for production builds. A slow build is
 * indistinguishable from a hung one, so the queue stops a build only to make room for a later build of the same environment.
 */
export class BuildQueue {
  readonly #options: Required<BuildQueueOptions>;
  readonly #running = new Map<QueueEntry, number>();
  readonly #waiting = new Set<QueueEntry>();
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(options: BuildQueueOptions) {
    this.#options = { now: () => performance.now(), ...options };
  }

  /** Returns the deployment's position in the queue, or undefined if it is not waiting. */
  placeOf(deployment: string): BuildQueuePosition | undefined {
    const waiting = this.#sorted();
    const own = waiting.find((one) => one.deployment === deployment);
    if (own === undefined) return undefined;
    return { place: waiting.indexOf(own) + 1, behind: this.#findBlockers(own).map((one) => one.deployment) };
  }

  /** Runs `work` once a slot is available. Rejects with the signal's reason if the signal aborts first. */
  async run<Result>(
    requested: SlotRequest,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    const entry = await this.#acquire(requested, signal);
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

  #acquire(requested: SlotRequest, signal: AbortSignal): Promise<QueueEntry> {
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
      const entry = { ...requested, begin, superseded: new AbortController() };
      signal.addEventListener("abort", leave, { once: true });
      this.#waiting.add(entry);
      this.#next();
    });
  }

  #next(): void {
    clearTimeout(this.#timer);
    for (;;) {
      const entry = this.#sorted().find((one) => this.#findBlockers(one).length === 0);
      if (entry === undefined) break;
      this.#begin(entry);
    }
    for (const entry of this.#waiting) void this.#preempt(entry);
    if (this.#waiting.size > 0) this.#timer = setTimeout(() => this.#next(), POLL_MS).unref();
  }

  #begin(entry: QueueEntry): void {
    this.#waiting.delete(entry);
    this.#running.set(entry, this.#options.now());
    entry.begin();
  }

  /**
   * Frees a slot for `entry` by stopping the newest running build of the same environment. Does so only if every build that
   * blocks `entry` has exceeded `sliceMs`. Older builds keep running, so that at least one finishes even when deployments
   * arrive frequently.
   */
  async #preempt(entry: QueueEntry): Promise<void> {
    const { succession } = entry;
    if (succession === undefined || entry.hasDeclined === true) return;
    const { now, sliceMs } = this.#options;
    const blocking = this.#findBlockers(entry);
    if (blocking.some((one) => now() - (this.#running.get(one) ?? 0) < sliceMs)) return;
    const [newest] = blocking
      .filter((one) => one.succession?.environment === succession.environment)
      .toSorted((a, b) => buildNumber(b) - buildNumber(a));
    if (newest === undefined || newest.successor !== undefined || buildNumber(newest) >= succession.number)
      return;
    newest.successor = entry;
    // If `supersede` fails, the next queue check retries it.
    const isSuperseded = await succession.supersede(newest.deployment).catch(() => undefined);
    if (isSuperseded === true) {
      const message = `The build was stopped because ${entry.deployment} needed its slot.`;
      newest.superseded.abort(new TerminalError(message, { code: "superseded_by_newer", status: 409 }));
    } else {
      newest.successor = undefined;
      entry.hasDeclined = isSuperseded === false;
    }
  }

  /** Sorts the waiting builds: production before previews, then projects with fewer running builds, then by arrival. */
  #sorted(): readonly QueueEntry[] {
    const running = [...this.#running.keys()];
    const share = ({ project }: SlotRequest): number =>
      running.filter((one) => one.project === project).length;
    return [...this.#waiting].toSorted(
      (a, b) => Number(isPreview(a)) - Number(isPreview(b)) || share(a) - share(b),
    );
  }

  /** Returns the running builds that prevent `requested` from starting. */
  #findBlockers(requested: SlotRequest): readonly QueueEntry[] {
    const { atOnce, atMost, sliceMs, hasCapacity, now } = this.#options;
    if (this.#running.size < atOnce) return [];
    if (this.#running.size >= atMost || !hasCapacity()) return [...this.#running.keys()];
    const counted = [...this.#running].filter(
      ([one, startedAt]) =>
        now() - startedAt < sliceMs ||
        (one.project === requested.project && (isPreview(requested) || !isPreview(one))),
    );
    return counted.length < atOnce ? [] : counted.map(([one]) => one);
  }
}

function buildNumber({ succession }: SlotRequest): number {
  return succession?.number ?? 0;
}

function isPreview({ priority }: SlotRequest): boolean {
  return priority === "preview";
}
