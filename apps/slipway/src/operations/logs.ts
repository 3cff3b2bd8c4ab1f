import { join } from "node:path";

import type { Clock } from "../model/interfaces/clock.ts";
import { followLog, readLog, type LogPage, type LogPosition } from "../runtimes/local/log-reader.ts";
import { RefusedError } from "./core.ts";

/** Lines of a log, oldest first. */
export interface LogView {
  readonly lines: readonly string[];
  /** The cursor for the previous page. Absent if there are no older lines. */
  readonly older?: string;
  /** The cursor at the end of this page. */
  readonly end?: string;
}

/** Reads the logs of builds and instances. */
export class Logs {
  readonly #directory: string;
  readonly #regions: readonly string[];
  readonly #clock: Clock;

  /** `directory` has one subdirectory per deployment. */
  constructor(directory: string, regions: readonly string[], clock: Clock) {
    this.#directory = directory;
    this.#regions = regions;
    this.#clock = clock;
  }

  /**
   * Returns the newest lines, or the lines before a cursor from an earlier page. `source` is "build", a region, or a
   * worker's log.
   */
  read(deployment: string, source: string, lines: number, before?: string): LogView {
    const place = before === undefined ? undefined : parsePlace(before);
    return viewOf(readLog(this.#pathOf(deployment, source), lines, place));
  }

  /** Yields new lines from a cursor onward, until the signal aborts. */
  async *follow(
    deployment: string,
    source: string,
    { signal, after }: { readonly signal: AbortSignal; readonly after?: string },
  ): AsyncGenerator<LogView> {
    const place = after === undefined ? undefined : parsePlace(after);
    const options = { clock: this.#clock, signal, ...(place === undefined ? {} : { after: place }) };
    const followed = followLog(this.#pathOf(deployment, source), options);
    for await (const page of followed) yield viewOf({ ...page, older: undefined });
  }

  #pathOf(deployment: string, source: string): string {
    const sources = ["build", ...this.#regions];
    if (sources.includes(source) || /^worker\.[\w-]+(\.\d+)?$/.test(source))
      return join(this.#directory, deployment, `${source}.log`);
    throw new RefusedError(
      "not_found",
      `There is no log "${source}". Available logs: ${sources.join(", ")}.`,
    );
  }
}

function viewOf({ lines, older, end }: LogPage): LogView {
  return {
    lines,
    ...(older === undefined ? {} : { older: placeText(older) }),
    ...(end === undefined ? {} : { end: placeText(end) }),
  };
}

function placeText({ file, offset }: LogPosition): string {
  return `${file}:${offset}`;
}

function parsePlace(text: string): LogPosition {
  const [, file = "", offset = ""] = /^(\d+:\d+):(\d+)$/.exec(text) ?? [];
  if (file === "") throw new RefusedError("invalid", `${JSON.stringify(text)} is not a valid log position.`);
  return { file, offset: Number(offset) };
}
