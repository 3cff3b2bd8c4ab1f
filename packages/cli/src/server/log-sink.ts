/** Routes the log output of a server that runs inside the CLI. */
import { escapeLine } from "@holdfast/protocol";
import { logTo, type LogLine } from "@holdfast/server/serve";

import type { CliOutput } from "../output/output.ts";
import type { CliEnv } from "../process-environment.ts";

/** The kinds of log lines that the command already reports in its own way, either on a terminal or as JSON events. */
const ANNOUNCED = new Set(["started", "stopping", "stopped"]);

export type CliLogSink = {
  readonly write: (line: LogLine) => void;
  /** Flushes the buffered lines. Call it when the server is ready or has failed to start. */
  readonly release: () => void;
};

/**
 * Creates the sink. With --json, log lines are interleaved with the events on stdout. They are buffered until `release`,
 * because scripts expect the first line to be an event. `format` is the `logging.format` setting.
 */
export function createCliLogSink(
  format: string,
  { out, environment: { stdout, stderr } }: { readonly out: CliOutput; readonly environment: CliEnv },
): CliLogSink {
  const print = out.isJson
    ? logTo(stdout, "json", ({ level }) => (level === "info" ? "log" : "warning"))
    : logTo(stderr, format);
  const isWatched = !out.isJson && stderr.isTTY === true;
  let held: LogLine[] | undefined = out.isJson ? [] : undefined;
  let isStarting = true;
  return {
    write: (line) => {
      if ((out.isJson || isWatched) && ANNOUNCED.has(line.kind)) return;
      if (line.kind === "cluster" && isWatched && format !== "json") {
        // During startup, the command prints the leader itself.
        if (!isStarting)
          out.note(`${out.paintNote("dim", clockTime(line.time))}  ${escapeLine(line.message)}`);
      } else if (held === undefined) print(line);
      else held.push(line);
    },
    release: () => {
      isStarting = false;
      const lines = held ?? [];
      held = undefined;
      for (const line of lines) print(line);
    },
  };
}

/** Formats the local wall-clock time, such as "14:05:09". */
function clockTime(time: number): string {
  return new Date(time).toTimeString().slice(0, 8);
}
