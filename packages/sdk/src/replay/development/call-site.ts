/** Finds the line of the application's code that called a function. Only development warnings use it. */

export interface StackFrame {
  /** A path, a URL, or a name such as "node:fs". */
  readonly file: string;
  readonly line: number;
  readonly column: number;
  /** True if the function is awaiting its callee, and is not on the call stack. */
  readonly isAsync: boolean;
}

/** An unformatted stack trace. Capturing one takes microseconds, but reading it can take much longer. */
export interface CallSite {
  readonly stack?: unknown;
}

interface SourceMap {
  findEntry(
    line: number,
    column: number,
  ): { originalSource?: string; originalLine?: number; originalColumn?: number };
}

interface RuntimeGlobals {
  readonly Error: { stackTraceLimit?: unknown; captureStackTrace?(holder: object, entry: object): void };
  readonly process?: {
    cwd?(): string;
    getBuiltinModule?(name: string): { findSourceMap?(file: string): SourceMap | undefined } | undefined;
  };
}

const runtime = globalThis as unknown as RuntimeGlobals;

/** Matches "at name (file:1:2)" and "at file:1:2". A file name can contain spaces and parentheses. */
const FRAME = /^\s+at (?:async )?(?:.*? \((.+):(\d+):(\d+)\)|(.+):(\d+):(\d+))$/;
const RUNTIME_FILE = /^(?:node:|ext:|bun:|internal:|native$)/;

/**
 * Captures the callers of `entry`, which must be running. Cutting the stack at a function also works in a bundle, where file
 * names do not separate the SDK from the application.
 */
export function captureCallSite(entry: object, framesMax = 4): CallSite {
  const site = {};
  const limit = runtime.Error.stackTraceLimit;
  // `Reflect.set` does not throw if `Error` is frozen.
  Reflect.set(runtime.Error, "stackTraceLimit", framesMax);
  runtime.Error.captureStackTrace?.(site, entry);
  Reflect.set(runtime.Error, "stackTraceLimit", limit);
  return site;
}

/** Returns the application's innermost frame as "src/order.ts:14", or undefined if the stack has none. */
export function describeCallSite(site: CallSite | undefined): string | undefined {
  const frame = site === undefined ? undefined : stackFrames(site).find(isApplicationFrame);
  try {
    return frame === undefined ? undefined : describeFrame(frame);
  } catch {
    return undefined; // The working directory is unreadable, and a warning must not fail the attempt.
  }
}

/** Returns the frames that have a location, innermost first. */
export function stackFrames(site: CallSite): StackFrame[] {
  try {
    return String(site.stack).split("\n").flatMap(parseFrame);
  } catch {
    return []; // Reading a stack calls the application's `Error.prepareStackTrace`, which can throw.
  }
}

function parseFrame(text: string): StackFrame[] {
  const [file, line, column] = FRAME.exec(text)?.slice(1).filter(Boolean) ?? [];
  if (file === undefined) return [];
  const frame = {
    file: toPath(file),
    line: Number(line),
    column: Number(column),
    isAsync: /^\s+at async /.test(text),
  };
  // Next.js loads the source maps of its bundles, but does not apply them to stack traces.
  const map = runtime.process?.getBuiltinModule?.("node:module")?.findSourceMap?.(file);
  const {
    originalSource,
    originalLine = 0,
    originalColumn = 0,
  } = map?.findEntry(frame.line - 1, frame.column - 1) ?? {};
  // A map that leads to the same file belongs to a loader, and the runtime has already applied it.
  if (originalSource === undefined || toPath(originalSource) === frame.file) return [frame];
  return [{ ...frame, file: toPath(originalSource), line: originalLine + 1, column: originalColumn + 1 }];
}

function toPath(file: string): string {
  const path = file.startsWith("file://") ? decodeURIComponent(new URL(file).pathname) : file;
  return path.replaceAll("\\", "/").replace(/^\/(?=[A-Za-z]:)/, "");
}

export function isApplicationFrame({ file }: StackFrame): boolean {
  return !RUNTIME_FILE.test(file) && !file.includes("node_modules");
}

export function describeFrame({ file, line }: StackFrame): string {
  const directory = `${toPath(runtime.process?.cwd?.() ?? ".")}/`;
  return `${file.startsWith(directory) ? file.slice(directory.length) : file}:${line}`;
}
