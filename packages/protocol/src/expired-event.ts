/** The failure with which the engine reports an expired event to a wait. */
import type { Failure } from "./message.ts";

const POSITION_KEY = "holdfast.position";

/** Completes a request whose event has expired. The next request continues after `position`. */
export function expiredEventFailure(name: string, position: number): Failure {
  return {
    code: 410,
    message: `The event "${name}" arrived, but it expired before the handler waited for it. Start the wait earlier, or raise retention.events`,
    metadata: [
      ["holdfast.code", "event-expired"],
      [POSITION_KEY, String(position)],
    ],
  };
}

/** Returns undefined for a failure that `expiredEventFailure` did not create. */
export function expiredEventPosition({ metadata = [] }: Failure): number | undefined {
  const text = metadata.find(([key]) => key === POSITION_KEY)?.[1];
  return text === undefined ? undefined : Number(text);
}
