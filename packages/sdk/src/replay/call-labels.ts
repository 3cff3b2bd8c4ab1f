/**
 * Labels a `ctx` call with the variables and fields to which the source code assigns its result. Unlike a line number, a
 * label survives edits that move the call to another line or function. A hash of the statements' source distinguishes calls
 * with the same names.
 */
import { hash32 } from "./hash.ts";

/** The variable and field names and the source hash, separated by spaces. `NO_SOURCE` if the statements cannot be read. */
export type Label = string;

export const NO_SOURCE: Label = "?";
/** The prefix of the hash. No name starts with it. */
export const HASH_MARK = "#";

/** A captured stack. Formatting it costs more than capturing it, and happens when `stack` is read. */
export interface Trace {
  stack?: string;
}

interface Runtime {
  stackTraceLimit?: number;
  captureStackTrace?: (trace: Trace, entry: unknown) => void;
}

/** The number of stack frames to use. This is enough for a call nested in two helper functions and a callback. */
const FRAMES_MAX = 4;
const CACHED_MAX = 2_000;
const LABEL_LENGTH_MAX = 200;
/** Longer lines are assumed to be minified, and minified names can be swapped between builds. */
const LINE_LENGTH_MAX = 1_000;
const FIELD = /^\s*\{?\s*["']?[\w$]+["']?\s*:/;
/** The number of lines above a field to search for the start of its object. */
const OBJECT_LINES_MAX = 20;
/** Bounds the text that `textsBefore` returns for a frame. */
const LINES_BEFORE_MAX = 100;
const FRAME = /^\s+at (?:async )?(?:.*? \()?(.+):(\d+):(\d+)\)?$/;
/** The first frame that is not the handler's code. `callHandler` is in `program-table.ts`. */
const END = /^\s+at callHandler\b/;
/**
 * Matches Node's internal frames, which appear before the async frames in a stack trace. They must be ignored, because their
 * number depends on the event loop phase.
 */
const RUNTIME_FRAME = /[ (]node:|\(<anonymous>\)$/;
const RUNTIME_FRAMES_MAX = 5;
/** Text that a formatter or a compiler may change: whitespace, quotes, separators, and the type arguments of a call. */
const FORMATTING = /[\s"'`,;]|(?<=\w)<[^()\n]*>(?=\()/g;
/** Words that do not distinguish one value from another. */
const COMMON = new Set(["const", "let", "var", "await", "async", "return", "this", "ctx", "id", "promise"]);

export function traceOf(entry: unknown): Trace {
  const runtime = Error as unknown as Runtime;
  const [trace, limit]: [Trace, number | undefined] = [{}, runtime.stackTraceLimit];
  runtime.stackTraceLimit = FRAMES_MAX + RUNTIME_FRAMES_MAX;
  runtime.captureStackTrace?.(trace, entry);
  if (limit !== undefined) runtime.stackTraceLimit = limit;
  return trace;
}

/** Reads each source file once. One instance serves all handlers of a process. */
export class CallLabels {
  readonly #readFile: (location: string) => string | undefined;
  readonly #byStack = new Map<string, Label>();
  readonly #lines = new Map<string, readonly string[] | undefined>();

  /** `readFile` takes a path or a file URL, and returns undefined for a file that cannot be read. */
  constructor(readFile: (location: string) => string | undefined) {
    this.#readFile = readFile;
  }

  /** `method` is the method of `ctx` that captured the trace. */
  of({ stack }: Trace, method: string): Label {
    if (typeof stack !== "string") return NO_SOURCE;
    let label = this.#byStack.get(stack);
    if (label === undefined) {
      if (this.#byStack.size >= CACHED_MAX) this.#byStack.clear();
      this.#byStack.set(stack, (label = this.#labelOf(stack, method)));
    }
    return label;
  }

  /** Returns the source that precedes the call in each of the handler's frames, innermost first. */
  textsBefore({ stack }: Trace): string[] {
    return framesOf(typeof stack === "string" ? stack : "").map((frame) => {
      const { lines, row, column } = this.#positionOf(frame);
      const above = lines.slice(Math.max(0, row - LINES_BEFORE_MAX), row);
      const own = lines[row]?.slice(Math.max(0, column - LINE_LENGTH_MAX), column) ?? "";
      return [...above.map((line) => line.slice(-LINE_LENGTH_MAX)), own].join("\n");
    });
  }

  #labelOf(stack: string, method: string): Label {
    const [first = "", ...callers] = framesOf(stack);
    const site = this.#siteOf(first);
    // The file may have changed since it was loaded, or a source map may be wrong.
    if (site === undefined || !site.after.includes(method)) return NO_SOURCE;
    const names = namesBefore(site.before);
    let text = site.text;
    for (const frame of callers) {
      const caller = this.#siteOf(frame);
      const outer = namesBefore(caller?.before ?? "");
      text += caller?.text ?? "";
      // In `const { a, b } = create(ctx)`, the names inside `create` are more precise.
      if (!outer.some((name) => names.includes(name))) names.push(...outer);
    }
    const hash = hash32(utf8.encode(text.replaceAll(FORMATTING, ""))).toString(36);
    return `${names.join(" ").slice(0, LABEL_LENGTH_MAX).toWellFormed()} ${HASH_MARK}${hash}`.trim();
  }

  #siteOf(frame: string): Site | undefined {
    const { lines, row, column } = this.#positionOf(frame);
    return siteIn(lines, row, column);
  }

  /** `row` and `column` are zero-based. `lines` is empty if the file cannot be read. */
  #positionOf(frame: string): { lines: readonly string[]; row: number; column: number } {
    const [, file, row, column] = FRAME.exec(frame) ?? [];
    if (file === undefined) return { lines: [], row: 0, column: 0 };
    if (!this.#lines.has(file)) this.#lines.set(file, this.#readFile(file)?.split("\n"));
    return { lines: this.#lines.get(file) ?? [], row: Number(row) - 1, column: Number(column) - 1 };
  }
}

function framesOf(stack: string): string[] {
  const frames = stack
    .split("\n")
    .filter((frame) => !RUNTIME_FRAME.test(frame))
    .slice(1, 1 + FRAMES_MAX);
  const end = frames.findIndex((frame) => END.test(frame));
  return end === -1 ? frames : frames.slice(0, end);
}

interface Site {
  /** The line up to the call. If the line continues an assignment, the previous line is prepended. */
  readonly before: string;
  readonly after: string;
  /** `before` and `after`, with a marker at the call. For a field, the lines from the start of its object are prepended. */
  readonly text: string;
}

/** `row` and `column` are zero-based. */
function siteIn(lines: readonly string[], row: number, column: number): Site | undefined {
  const [above = "", line] = [lines[row - 1], lines[row]];
  if (line === undefined || line.length > LINE_LENGTH_MAX) return undefined;
  const start = above.length <= LINE_LENGTH_MAX && /[=:(]\s*$/.test(above) ? above : "";
  const [before, after] = [`${start} ${line.slice(0, column)}`, line.slice(column)];
  const earlier = FIELD.test(line) ? lines.slice(Math.max(0, row - OBJECT_LINES_MAX), row) : [];
  const opening = earlier.findLastIndex(
    (other) => other.search(/\S/) < line.search(/\S/) && other.trim() !== "",
  );
  return { before, after, text: `${earlier.slice(Math.max(0, opening)).join("")}${before}^${after}` };
}

const utf8 = new TextEncoder();
const LITERAL_OR_COMMENT = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`[^`]*?(?:`|\$\{)|\/\*.*?\*\//g;
/** The part of the callee that precedes the column of a call: `ctx.` in `ctx.uuid()`. */
const RECEIVER = /(?:[\w$]+\??\.)+$/;
const PATTERN_KEY = /[\w$]+\s*:(?=[^{}]*\}\s*=)/g;
const LIST_ASSIGNMENT = /\[([^[\]]*)\]\s*=[^;[]*\[([^;[\]]*)$/;

/** Returns the names in the source before a call, back to the start of its statement, argument or field. */
function namesBefore(text: string): string[] {
  const code = text.replaceAll(LITERAL_OR_COMMENT, " ").replace(RECEIVER, "").replaceAll(PATTERN_KEY, "");
  const [, targets, items = ""] = LIST_ASSIGNMENT.exec(code) ?? [];
  const own = targets === undefined ? partsOf(code).at(-1) : targets.split(",")[partsOf(items).length - 1];
  return (own?.match(/[\p{L}_$][\p{L}\p{N}_$]*/gu) ?? []).filter((name) => !COMMON.has(name));
}

/** Splits at the commas, semicolons and opening braces that are not inside a closed pair of brackets. */
function partsOf(code: string): string[] {
  const parts: string[] = [];
  let [depth, end] = [0, code.length];
  for (let at = end - 1; at >= 0; at--) {
    const character = code.charAt(at);
    if (")]}".includes(character)) depth += 1;
    else if (depth > 0 && "([{".includes(character)) depth -= 1;
    else if (depth === 0 && ",;{".includes(character)) {
      parts.unshift(code.slice(at + 1, end));
      end = at;
    }
  }
  return [code.slice(0, end), ...parts];
}

interface FileSystem {
  readFileSync(location: unknown, encoding: "utf8"): string;
}

/** Loads `node:fs` through `process`, because an import would tie the package to one runtime. */
export function readSourceFile(location: string): string | undefined {
  const { process, URL } = globalThis as {
    readonly process?: { readonly getBuiltinModule?: (name: string) => FileSystem | undefined };
    readonly URL?: new (text: string) => unknown;
  };
  try {
    const file = URL !== undefined && location.startsWith("file:") ? new URL(location) : location;
    return process?.getBuiltinModule?.("node:fs")?.readFileSync(file, "utf8");
  } catch {
    // The code is not from a file, or the runtime denies access. The caller reports `NO_SOURCE`.
    return undefined;
  }
}
