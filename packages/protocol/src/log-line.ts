import type { LogEntry } from "./endpoint.ts";

/**
 * Formats a log entry for a console. The result may contain caller input, so pass it through `formatLine` before writing it
 * to a terminal.
 */
export function formatLogLine({ service, handler, key, invocationId, message }: LogEntry): string {
  const target = key === "" ? `${service}/${handler}` : `${service}/${key}/${handler}`;
  return `[${target} ${invocationId}] ${message}`;
}
