import { join } from "node:path";

import type { Clock } from "../model/interfaces/clock.ts";
import { followLog, readLog, type LogPage, type LogPosition } from "../runtimes/local/log-reader.ts";
import { RefusedError } from "./core.ts";

/** Lines of a log, oldest first. */
export interface LogView {
  readonly lines: readonly string[];
  /** For the page before this one. Missing when there is nothing older. */
  readonly older?: string;
  /** Where this page ends. */
  readonly end?: string;
}

/** What builds and instances have printed. */
export class Logs {
  readonly #directory: string;
  readonly #regions: readonly string[];
  readonly #clock: Clock;

  /** `directory` has a folder for each deployment. */
  constructor(directory: string, regions: readonly string[], clock: Clock) {
    this.#directory = directory;
    this.#regions = regions;
    this.#clock = clock;
  }

  /** The newest lines, or those before a place that an earlier page has named. `source` is "build", a region, or a worker's log. */
  read(deployment: string, source: string, lines: number, before?: string): LogView {
    const place = before === undefined ? undefined : parsePlace(before);
    return viewOf(readLog(this.#pathOf(deployment, source), lines, place));
  }

  /** What is printed from a place on, until the signal aborts. */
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
    throw new RefusedError("not_found", `There is no log "${source}". There are: ${sources.join(", ")}.`);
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
  if (file === "") throw new RefusedError("invalid", `${JSON.stringify(text)} is no place in a log.`);
  return { file, offset: Number(offset) };
}
