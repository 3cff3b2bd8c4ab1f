import { ReadStream } from "node:tty";

import type { EnvVars } from "../platform/config.ts";
import type { CliScreen } from "../text/deploy-progress-display.ts";
import { escapeForTerminal, ansiColors, type AnsiColors } from "../text/escape-for-terminal.ts";

const COLUMNS = 100;

/** The terminal that Slipway runs in, or a plain output. */
export interface Terminal {
  readonly screen: CliScreen;
  readonly style: AnsiColors;
  /** Undefined if this is not an interactive terminal. */
  readonly keys: ReadStream | undefined;
}

export function openTerminal(
  streams: { readonly input: NodeJS.ReadStream; readonly output: NodeJS.WriteStream },
  environment: EnvVars,
): Terminal {
  const { input, output } = streams;
  const isTerminal = output.isTTY && environment["TERM"] !== "dumb";
  // Ignore write errors, so that the deployment continues if the reader closes the pipe, as in `npm start | head`.
  output.on("error", () => undefined);
  return {
    screen: {
      isTerminal,
      get columns() {
        return output.columns || COLUMNS;
      },
      write: (text) => void output.write(escapeForTerminal(text)),
    },
    style: ansiColors(isTerminal && (environment["NO_COLOR"] ?? "") === ""),
    keys: isTerminal && input instanceof ReadStream ? input : undefined,
  };
}

const CONTROL_C = "\u0003";

/** Calls `onKey` for each key press, reporting Ctrl-C as "q". Returns a function that stops listening. */
export function watchKeyPresses(input: ReadStream, onKey: (key: string) => void): () => void {
  const onData = (text: string): void => {
    for (const key of text) onKey(key === CONTROL_C ? "q" : key.toLowerCase());
  };
  input.setEncoding("utf8");
  input.setRawMode(true);
  input.on("data", onData);
  input.resume();
  return () => {
    input.off("data", onData);
    input.setRawMode(false);
    input.pause();
  };
}
