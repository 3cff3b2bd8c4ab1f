/** Sends a request to several equivalent brokers, so that a broker that fails or stays silent does not delay the result for long. */

/**
 * Resolves with the first successful result. The next candidate is tried when an attempt fails, or when `delayMs` has passed
 * since the latest attempt began. Rejects with all errors if every attempt fails. `candidates` must not be empty.
 */
export function firstSuccess<C, T>(
  candidates: readonly C[],
  delayMs: number,
  attempt: (candidate: C) => Promise<T>,
): Promise<{ readonly candidate: C; readonly result: T }> {
  const { promise, resolve, reject } = Promise.withResolvers<{ candidate: C; result: T }>();
  const remaining = [...candidates];
  const errors: unknown[] = [];
  let timer: NodeJS.Timeout | undefined;
  const startNext = (): void => {
    clearTimeout(timer);
    const candidate = remaining.shift();
    if (candidate === undefined) return;
    timer = setTimeout(startNext, delayMs);
    attempt(candidate).then(
      (result) => {
        remaining.length = 0;
        clearTimeout(timer);
        resolve({ candidate, result });
      },
      (error: unknown) => {
        if (errors.push(error) === candidates.length) reject(new AggregateError(errors));
        startNext();
      },
    );
  };
  startNext();
  return promise;
}
