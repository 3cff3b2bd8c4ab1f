/**
 * Infers from the source whether a `ctx` call is in a `catch` or `finally` block. A replay cannot observe an error that the
 * handler catches, but it can observe where the handler continues. The patterns only approximate JavaScript's syntax, so the
 * result may turn a compatible verdict into an unknown one, and nothing else.
 */
import { readFileSync } from "node:fs";

const LITERAL_OR_COMMENT =
  /"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\]|\\[^])*`|\/\*[^]*?\*\/|(?<!\\)\/\/.*/g;
const OPENING = /\b(?:catch\s*(?:\([^()]*\)\s*)?\{|(finally)\s*\{)$|\.catch\s*\($/;
/** Long enough for `catch (error: unknown) {`. */
const OPENING_LENGTH_MAX = 80;
const FRAME = /^\s+at (?:async )?(?:.*? \()?(.+):(\d+):(\d+)\)?$/;
/** Enough for a call nested in two helper functions and a callback. */
const FRAMES_MAX = 4;
/** The number of characters before a call that are searched. */
const SEARCHED_LENGTH_MAX = 10_000;

type Block = "catch" | "finally";

const blocksByFrame = new Map<string, Block | undefined>();

/** Returns the kind of the innermost such block around the running call to `entry`, or around one of its callers. */
export function enclosingCatchOrFinally(entry: (...args: never[]) => unknown): Block | undefined {
  const trace: { stack?: unknown } = {};
  Error.captureStackTrace(trace, entry);
  const frames = String(trace.stack)
    .split("\n")
    .filter((frame) => FRAME.test(frame) && !/[ (]node:/.test(frame));
  for (const frame of frames.slice(0, FRAMES_MAX)) {
    if (!blocksByFrame.has(frame)) blocksByFrame.set(frame, findOpenBlock(sourceBefore(frame)));
    const block = blocksByFrame.get(frame);
    if (block !== undefined) return block;
  }
  return undefined;
}

function sourceBefore(frame: string): string {
  const [, file = "", row, column] = FRAME.exec(frame) ?? [];
  try {
    const lines = readFileSync(file.startsWith("file:") ? new URL(file) : file, "utf8").split(
      "\n",
      Number(row),
    );
    const last = lines.pop()?.slice(0, Number(column) - 1);
    return [...lines, last].join("\n").slice(-SEARCHED_LENGTH_MAX);
  } catch {
    // The code does not come from a file.
    return "";
  }
}

function findOpenBlock(source: string): Block | undefined {
  const code = source.replaceAll(LITERAL_OR_COMMENT, " ");
  let depth = 0;
  for (let at = code.length - 1; at >= 0; at--) {
    const character = code.charAt(at);
    if (character === "}" || character === ")") depth += 1;
    else if (character !== "{" && character !== "(") continue;
    else if (depth > 0) depth -= 1;
    else {
      const opening = OPENING.exec(code.slice(Math.max(0, at - OPENING_LENGTH_MAX), at + 1));
      if (opening !== null) return opening[1] === undefined ? "catch" : "finally";
    }
  }
  return undefined;
}
