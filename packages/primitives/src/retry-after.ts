/** Parses the `Retry-After` header. The SDK and the client also run this module outside Node. */

const SECONDS = /^\d+(\.\d+)?$/;
/** The three HTTP date formats (asctime has no time zone), and the ISO format used in JSON. */
const HTTP_DATE = /^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*,? .*\d/;
const ISO_DATE = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)$/;

/**
 * Returns the requested delay in milliseconds, or undefined if the value is missing or invalid. The delay is negative for a
 * date in the past, and has no upper limit, so each caller applies its own bounds.
 *
 * @param now The sender's time in epoch milliseconds. Without it, only seconds are accepted.
 */
export function parseRetryAfterMs(value: string | null | undefined, now = Number.NaN): number | undefined {
  const text = value?.trim() ?? "";
  const ms = SECONDS.test(text) ? Number(text) * 1_000 : parseDate(text) - now;
  return Number.isNaN(ms) ? undefined : ms;
}

function parseDate(text: string): number {
  if (ISO_DATE.test(text)) return Date.parse(text);
  if (!HTTP_DATE.test(text)) return Number.NaN;
  return Date.parse(/(?:GMT|UTC|[+-]\d{4})$/.test(text) ? text : `${text} GMT`);
}
