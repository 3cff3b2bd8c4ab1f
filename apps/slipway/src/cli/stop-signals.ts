const SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGHUP"];

/** Aborts `quit` when the process is asked to stop. Returns a function that stops listening. */
export function abortOnStopSignal(quit: AbortController): () => void {
  const abort = (): void => quit.abort();
  for (const signal of SIGNALS) process.once(signal, abort);
  return () => {
    for (const signal of SIGNALS) process.off(signal, abort);
  };
}
