import type { ReadStream } from "node:tty";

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
