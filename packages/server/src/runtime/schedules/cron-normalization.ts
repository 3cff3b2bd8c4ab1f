/** Separates a cron expression from what is often copied with it: quotes, typographic characters, a time zone, a command. */

import { withShortNames } from "./cron-rules.ts";
import { isTimeZone } from "./time-zone.ts";

export type PastedCron = {
  /** The fields, or the words of a macro. */
  readonly parts: readonly string[];
  readonly zone?: string;
  /** True if the text was wrapped in AWS's "cron(...)". */
  readonly isAws: boolean;
  /** Why the original text cannot be used. Empty if nothing had to be removed. */
  readonly faults: readonly string[];
};

const REPAIRS: ReadonlyArray<readonly [fault: string, find: RegExp, replace: string]> = [
  ["it contains an invisible character", /\p{Cf}/gu, ""],
  ["it contains quotation marks", /["'`\p{Pi}\p{Pf}„]/gu, ""],
  ['it contains a typographic dash instead of "-"', /(?!-)[\p{Pd}−]/gu, "-"],
  ['it contains an escaped or typographic "*"', /\\\*|[∗⁎✱]/g, "*"],
  ["a list contains a space", /,\s+/g, ","],
];

const NAMES = /SUN|MON|TUE|WED|THU|FRI|SAT|JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC/gi;
const FIELD = /^(?!#)[\d*?/,#LWH()~+-]*$/i;
/** Matches trailing text that looks like a command or comment. A single plain word is more likely a misspelled weekday. */
const COMMAND = /^#|[a-z][./_]|[./$][a-z]|\s/i;

export function cleanPastedCron(expression: string): PastedCron {
  const faults: string[] = [];
  const spaced = expression.replace(/\s+/g, " ");
  let text = spaced.normalize("NFKC");
  if (text !== spaced) faults.push("it contains characters that only look like ASCII");
  for (const [fault, find, replace] of REPAIRS) {
    const repaired = text.replace(find, replace);
    if (repaired !== text) faults.push(fault);
    text = repaired;
  }
  const [, prefixed, rest = text] = /^ ?(?:CRON_)?TZ=(\S+) (.*)$/i.exec(text) ?? [];
  const wrapped = /^cron ?\((.*)\)$/i.exec(rest.trim())?.[1];
  const words = (wrapped ?? rest).trim().split(/ +/);
  const parts = words.slice(0, fieldCount(words));
  const trailing = words.slice(parts.length).join(" ");
  const zone = prefixed ?? (trailing !== "" && isTimeZone(trailing) ? trailing : undefined);
  if (zone !== undefined) faults.push('the time zone belongs in the option "zone"');
  if (trailing !== "" && trailing !== zone) faults.push("it is followed by a command or a comment");
  return { parts, isAws: wrapped !== undefined, faults, ...(zone === undefined ? {} : { zone }) };
}

/** Returns the number of words before a trailing command, comment or time zone. */
function fieldCount(words: readonly string[]): number {
  const [first = ""] = words;
  if (/^@every$/i.test(first)) return words.length;
  const end = first.startsWith("@")
    ? 1
    : words.findIndex((word) => !FIELD.test(withShortNames(word).replace(NAMES, "")));
  const trailing = words.slice(end).join(" ");
  const isComplete = first.startsWith("@") || end >= 5;
  // A misspelled weekday before a year is not a command.
  const isTypo = end === 5 && /^\S+ [\d*][\d,/-]*$/.test(trailing) && !COMMAND.test(words[end] ?? "");
  return isComplete && !isTypo && (COMMAND.test(trailing) || isTimeZone(trailing)) ? end : words.length;
}
