/** The stack trace API of V8. */
interface Traces {
  readonly prepareStackTrace?: unknown;
  readonly stackTraceLimit?: unknown;
  readonly captureStackTrace?: (holder: object, below: object) => void;
}

/**
 * Returns true if `caller` is on the call stack, and false if it is not or the runtime cannot tell. This captures two stack
 * traces, so avoid it on hot paths.
 */
export function isCalledBy(caller: object): boolean {
  const traces = Error as Traces;
  const { prepareStackTrace, stackTraceLimit } = traces;
  // The application's own settings could hide the frames. `Reflect.set` does not throw if `Error` is frozen.
  Reflect.set(traces, "prepareStackTrace", countFrames);
  Reflect.set(traces, "stackTraceLimit", 1);
  try {
    // Some runtimes keep all frames if the given function is not on the stack. Detect those runtimes by also testing
    // `countFrames`, which is never on the stack here.
    return hasFrameBelow(caller) && !hasFrameBelow(countFrames);
  } finally {
    Reflect.set(traces, "prepareStackTrace", prepareStackTrace);
    Reflect.set(traces, "stackTraceLimit", stackTraceLimit);
  }
}

function countFrames(_error: unknown, frames: readonly unknown[]): number {
  return frames.length;
}

/**
 * Returns true if a stack trace has any frame below `caller`. V8 omits all frames up to and including `caller`, so the trace
 * is empty unless `caller` is running.
 */
function hasFrameBelow(caller: object): boolean {
  const holder: { stack?: unknown } = {};
  (Error as Traces).captureStackTrace?.(holder, caller);
  return holder.stack === 1;
}
