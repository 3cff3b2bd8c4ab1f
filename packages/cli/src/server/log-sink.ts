/** Where the log of a server goes that runs in this program. */
import { shownLine } from "@holdfast/protocol";
import { logTo, type LogLine } from "@holdfast/server";

import type { Environment } from "../environment.ts";
import type { Output } from "../output/output.ts";

/** What the command prints itself when it is watched, or as an event. */
const ANNOUNCED = new Set(["started", "stopping", "stopped"]);

export type LogSink = {
  readonly write: (line: LogLine) => void;
  /** Call when the server is ready, or will never be. */
  readonly release: () => void;
};

/**
 * With --json, the log is among the events on stdout. It is held until `release`, because scripts read the first line. `format`: the setting
 * `logging.format`.
 */
export function logSink(
  format: string,
  { out, environment: { stdout, stderr } }: { readonly out: Output; readonly environment: Environment },
): LogSink {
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
        // At the start, the command says who leads.
        if (!isStarting)
          out.note(`${out.paintNote("dim", clockTime(line.time))}  ${shownLine(line.message)}`);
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

/** By the clock on the wall: "14:05:09". */
function clockTime(time: number): string {
  return new Date(time).toTimeString().slice(0, 8);
}
