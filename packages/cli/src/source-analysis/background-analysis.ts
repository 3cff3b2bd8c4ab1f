/** Schedules the source analysis for `dev`. */
import type { CliEnv } from "../process-environment.ts";
import { analyzeSources } from "./analysis-process.ts";

type BackgroundAnalysisOptions = {
  readonly reporter: { warning(message: string): void };
  readonly stop: AbortSignal;
} & Pick<CliEnv, "directory" | "variables">;

/** Runs one analysis at a time. A reload does not abort it, because frequent saves would then prevent all warnings. */
export class BackgroundAnalysis {
  readonly #options: BackgroundAnalysisOptions;
  #queuedPaths: readonly string[] | undefined;
  #isRunning = false;

  constructor(options: BackgroundAnalysisOptions) {
    this.#options = options;
  }

  /** Of the requests that arrive during an analysis, only the last one runs. */
  request(paths: readonly string[]): void {
    this.#queuedPaths = paths;
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    const { reporter, stop } = this.#options;
    this.#isRunning = true;
    while (this.#queuedPaths !== undefined && !stop.aborted) {
      const paths = this.#queuedPaths;
      this.#queuedPaths = undefined;
      for (const warning of await analyzeSources(paths, this.#options, stop)) reporter.warning(warning);
    }
    this.#isRunning = false;
  }
}
