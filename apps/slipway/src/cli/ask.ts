import { createInterface } from "node:readline/promises";

import { UsageError } from "../platform/config.ts";
import type { Caller } from "./caller.ts";

/** Asks a question that is answered with yes or no. Where nobody can answer, `flag` has to have said yes. */
export async function confirm(caller: Caller, question: string, flag = "--yes"): Promise<boolean> {
  if (caller.terminal.keys === undefined)
    throw new UsageError(`${question}\nThere is no terminal on which to ask. To say yes, add ${flag}.`);
  const lines = createInterface({ input: caller.input, output: process.stdout });
  try {
    return /^y(es)?$/i.test((await lines.question(`${question} [y/N] `)).trim());
  } finally {
    lines.close();
  }
}

/** Reads a secret: from a pipe all of it without the last line's end, from a terminal one line that is not shown. */
export async function readSecret({ terminal, input, printError }: Caller, name: string): Promise<string> {
  const { keys } = terminal;
  if (keys === undefined || !input.isTTY) {
    const pieces: Uint8Array[] = [];
    for await (const piece of input as AsyncIterable<Uint8Array>) pieces.push(piece);
    return Buffer.concat(pieces)
      .toString("utf8")
      .replace(/\r?\n$/, "");
  }
  printError(`Value of ${name}, which is not shown. End with Enter:`);
  keys.setRawMode(true);
  keys.setEncoding("utf8");
  try {
    let typed = "";
    for await (const text of keys as AsyncIterable<string>) {
      for (const character of text) {
        if (character === "\r" || character === "\n") return typed;
        if (character === "\u0003") throw new UsageError("Nothing was changed.");
        typed = character === "\u007F" ? typed.slice(0, -1) : typed + character;
      }
    }
    return typed;
  } finally {
    keys.setRawMode(false);
  }
}
