import type { SlipwayClock } from "../../model/interfaces/clock.ts";
import type { InstanceSpec } from "../../model/interfaces/region.ts";
import type { AppDirManager } from "../files/app-folders.ts";
import { isVersionReplaced, SCHEDULED_RUN_ENDS, type TrackedScheduledRun } from "./scheduled-runs.ts";

/** The pause between the checks of a run. Nothing announces an environment's first file, so the guard must look for it. */
const RECHECK_MS = 5_000;

/**
 * Stops the scheduled runs of a replaced version as soon as its environment has persistent files. All regions on this machine share
 * the guard, because they share files.
 */
export class ScheduledFileGuard {
  readonly #folders: AppDirManager;
  readonly #clock: SlipwayClock;
  readonly #sources: (() => readonly InstanceSpec[])[] = [];
  readonly #runs = new Set<TrackedScheduledRun>();
  /**
   * Runs whose version has been replaced. A run is still in this set when a rollback restarts its version, because the
   * successor's files cannot move into a directory that is in use.
   */
  readonly #replaced = new WeakSet<TrackedScheduledRun>();

  constructor(folders: AppDirManager, clock: SlipwayClock) {
    this.#clock = clock;
    this.#folders = folders;
  }

  /** `programs` returns a region's desired instances and its release commands. */
  addRegion(programs: () => readonly InstanceSpec[]): void {
    this.#sources.push(programs);
  }

  /** Guards a run until it ends. Resolves after the first check. */
  add(tracked: TrackedScheduledRun): Promise<void> {
    this.#runs.add(tracked);
    const ended = new AbortController();
    void tracked.ended.then(() => {
      this.#runs.delete(tracked);
      ended.abort();
    });
    this.#recheck(tracked, AbortSignal.any([ended.signal, tracked.signal])).catch(() => undefined); // The run is over.
    return this.#check(tracked);
  }

  /** Checks every run in the background. */
  checkAll(): void {
    for (const tracked of this.#runs) void this.#check(tracked);
  }

  /** Resolves when no run of a replaced version uses the environment's files. */
  async whenReleased(files: string | undefined): Promise<void> {
    const runs = [...this.#runs].filter(({ spec }) => spec.files === files);
    await Promise.all(
      runs.map(async (tracked) => {
        await this.#check(tracked);
        if (tracked.signal.aborted && this.#replaced.has(tracked)) await tracked.ended;
      }),
    );
  }

  /** Continues until the signal aborts. A check reads the disk only after the run's version has been replaced. */
  async #recheck(tracked: TrackedScheduledRun, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#clock.sleep(RECHECK_MS, signal);
      await this.#check(tracked);
    }
  }

  /** Never rejects. Files that cannot be listed are assumed to exist. */
  async #check(tracked: TrackedScheduledRun): Promise<void> {
    const { spec, run } = tracked;
    await this.#folders.whenSorted; // Every region has then applied the same desired state.
    const programs = this.#sources.flatMap((source) => source());
    if (isVersionReplaced(spec, programs)) this.#replaced.add(tracked);
    if (!this.#replaced.has(tracked)) return;
    if (run.keepsFiles ?? (await this.#folders.keepsFiles(spec.deployment, spec.files).catch(() => true)))
      tracked.stop(SCHEDULED_RUN_ENDS.replaced);
    else if (programs.some(({ deployment }) => deployment === spec.deployment))
      this.#replaced.delete(tracked);
  }
}
