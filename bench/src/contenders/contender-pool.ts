/** Manages the contenders of a run. Each is started on first use, runs through all rounds, and is stopped at the end. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";

import type { Contender, ContenderName, RunningContender } from "./contender.ts";

export class ContenderPool {
  readonly #directory: string;
  readonly #running = new Map<ContenderName, Promise<RunningContender>>();
  #started = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  running(contender: Contender): Promise<RunningContender> {
    let running = this.#running.get(contender.name);
    if (running === undefined) {
      running = this.#start(contender);
      this.#running.set(contender.name, running);
    }
    return running;
  }

  /** Runs `work` with a function that starts additional instances on empty directories. They are deleted afterwards. */
  async withFresh<Result>(
    contender: Contender,
    work: (fresh: () => Promise<RunningContender>) => Promise<Result>,
  ): Promise<Result> {
    const started: RunningContender[] = [];
    try {
      return await work(async () => {
        const running = await this.#start(contender);
        started.push(running);
        return running;
      });
    } finally {
      for (const running of started) await stopAndDelete(running);
    }
  }

  /** Stops all contenders. Those that failed to start are skipped. */
  async stop(): Promise<void> {
    for (const starting of this.#running.values()) {
      const running = await starting.catch(() => {
        // The failure was already reported at startup.
      });
      if (running !== undefined) await stopAndDelete(running);
    }
  }

  #start(contender: Contender): Promise<RunningContender> {
    this.#started += 1;
    const directory = join(this.#directory, `${contender.name}-${this.#started}`);
    mkdirSync(directory, { recursive: true });
    return contender.start(directory);
  }
}

async function stopAndDelete(running: RunningContender): Promise<void> {
  await running.stop();
  rmSync(running.dataDirectory, { recursive: true, force: true });
}
