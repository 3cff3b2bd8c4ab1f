const SIGNALS = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 } as const;

const pending = new Set<() => void>();

/**
 * Calls `cleanUp` when this process exits, including on SIGHUP, SIGINT and SIGTERM. Callbacks must be synchronous, and run
 * in reverse order of registration. Returns a function that unregisters the callback.
 */
export function atExit(cleanUp: () => void): () => void {
  if (pending.size === 0) listen();
  pending.add(cleanUp);
  return () => pending.delete(cleanUp);
}

let isListening = false;

function listen(): void {
  if (isListening) return;
  isListening = true;
  process.once("exit", () => {
    for (const cleanUp of [...pending].reverse()) cleanUp();
  });
  // Without a listener, a signal terminates the process without emitting "exit".
  for (const [signal, code] of Object.entries(SIGNALS)) process.once(signal, () => process.exit(code));
}
