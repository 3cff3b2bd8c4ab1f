/**
 * Decides whether a new schedule may use a cron expression.
 *
 * - An expression is rejected if its syntax shows that it was written for a scheduler that interprets it differently. The
 *   error suggests the equivalent Holdfast expression.
 * - An expression that is valid in several dialects keeps Holdfast's meaning, with a warning if the dialects disagree.
 */

import { formatDuration, parseDuration, parseInstant, truncateText } from "@holdfast/protocol";

import { describeCron } from "./cron-description.ts";
import {
  cronFields,
  formatCron,
  fromAwsCron,
  fromQuartzCron,
  fromSpringCron,
  fromUnixCron,
  fromVixieCron,
  hasOversizedCronStep,
  hasWrappingCronRange,
  type CronFields,
} from "./cron-dialects.ts";
import { parseCronRules, canCronRuleFire, abbreviateCronNames } from "./cron-rules.ts";
import type { ScheduleSuggestion, ScheduleLintResult } from "./lint-result.ts";
import { lintTimeZone } from "./time-zone-lint.ts";
import { isTimeZone } from "./time-zone.ts";

/** A review before it is formatted as a message. `reason` and `advice` are set if the expression is rejected. */
type Finding = {
  readonly reason?: string;
  readonly equivalent?: ScheduleSuggestion;
  readonly advice?: string;
  readonly warning?: string;
};

/** An expression in Holdfast's syntax, with its English description. */
type Interpretation = { readonly cron: string; readonly words: string };

const REASON_LENGTH_MAX = 200;
const FIELD_NAMES = ["second", "minute", "hour", "day", "month", "weekday", "year"];
const QUARTZ_NUMBERS = "Quartz and AWS number weekdays from 1 (Sunday) to 7, but in Holdfast 1 is Monday";
const QUARTZ_STEPS = "Quartz reads steps differently, and ignores a step after a name";
const MACROS: ReadonlyMap<string, string> = new Map([
  ["@minutely", "* * * * *"],
  ["@every_minute", "* * * * *"],
  ["@secondly", "* * * * * *"],
  ["@every_second", "* * * * * *"],
]);

export function lintCron(expression: string): ScheduleLintResult {
  const { parts, zone, isAws, faults } = cleanPastedCron(expression);
  const text = parts.join(" ");
  const found = nonCronFinding(text) ?? awsFinding(parts, isAws) ?? cronFinding(parts);
  if (found.reason === undefined && faults.length === 0)
    return found.warning === undefined ? {} : { warning: found.warning };
  const bare = found.reason === undefined ? { cron: text } : found.equivalent;
  const zoneError = zone === undefined ? undefined : lintTimeZone(zone).error;
  const zoned = bare?.cron === undefined || zone === undefined ? bare : { ...bare, zone };
  const equivalent = zoneError === undefined ? zoned : undefined;
  const options = Object.entries(equivalent ?? {}).map(([name, value]) => `${name} "${String(value)}"`);
  const sentences = [
    [...faults, found.reason].filter((reason) => reason !== undefined).join("; "),
    equivalent === undefined ? undefined : `Use ${options.join(" with ")}`,
    found.advice,
    zoneError === undefined ? undefined : `The time zone is also invalid: ${zoneError}`,
    found.warning,
  ];
  const rejection = sentences.filter((sentence) => sentence !== undefined).join(". ");
  return { error: rejection, ...(equivalent === undefined ? {} : { equivalent }) };
}

/** Returns why the calendar cannot use the expression, or undefined if it can. */
export function cronProblem(expression: string): string | undefined {
  try {
    const fires = parseCronRules(expression).some(canCronRuleFire);
    return fires ? undefined : "it never fires, because no date matches its day, month, weekday and year";
  } catch (error) {
    const message = (error as Error).message
      .replace(/^CronPattern: /, "")
      .replace(/^configuration entry (\d)/, (_, index: string) => `the ${FIELD_NAMES[Number(index)]} field`)
      .replace(/\.$/, "");
    return truncateText(message, REASON_LENGTH_MAX);
  }
}

/** Reviews the intervals, one-off times and macros that other schedulers accept in place of an expression. */
function nonCronFinding(text: string): Finding | undefined {
  const [, rate, every] = /^(?:rate ?\((.*)\)|@every\b(.*))$/i.exec(text) ?? [];
  const ms = parseDuration(rate ?? every ?? text) ?? 0;
  if (rate !== undefined || every !== undefined || ms > 0) {
    const reason = 'an interval belongs in the option "every"';
    const advice = 'The interval counts from "start", or from 1970-01-01 in UTC if there is none';
    return ms < 1_000 ? { reason } : { reason, equivalent: { every: formatDuration(ms) }, advice };
  }
  const once = /^at ?\((\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)\)$/i.exec(text)?.[1];
  if (once !== undefined && parseInstant(`${once}Z`) !== undefined) {
    const [year, ...rest] = once.split(/\D/).map(Number);
    return {
      reason: "it specifies a single point in time",
      equivalent: { cron: `${rest.toReversed().join(" ")} * ${year}` },
    };
  }
  const macro = MACROS.get(text.toLowerCase());
  if (macro !== undefined)
    return { reason: "Holdfast does not support this macro", equivalent: { cron: macro } };
  if (/^@reboot$/i.test(text))
    return {
      reason: "a schedule cannot run at startup",
      advice: "Call the handler when your program starts",
    };
  if (text.startsWith("@") && cronProblem(text) !== undefined)
    return {
      reason: "the supported macros are @hourly, @daily, @midnight, @weekly, @monthly, @yearly and @annually",
    };
  return undefined;
}

/**
 * Detects an AWS expression. AWS has no seconds field, and its sixth field is the year. An AWS expression also has "?" in a
 * position where no dialect with seconds allows one.
 */
function awsFinding(parts: readonly string[], isWrapped: boolean): Finding | undefined {
  const looksLikeAws = parts[2] === "?" || parts[4] === "?" || /^\d{4}/.test(parts[5] ?? "");
  if (!isWrapped && !(parts.length === 6 && looksLikeAws)) return undefined;
  const reason = "it uses the AWS format, which starts with the minute and ends with the year";
  const fields = parts.length === 6 ? cronFields(["0", ...parts]) : undefined;
  if (fields === undefined)
    return { reason: "AWS's cron(...) has six fields: minute, hour, day, month, weekday and year" };
  // Without "?" or the cron(...) wrapper, AWS would also reject the expression. Suggest no equivalent, because the weekdays
  // may use Unix numbering.
  if (!isWrapped && !parts.includes("?"))
    return { reason: 'a year needs seven fields, starting with the second, as in "0 0 12 * * * 2030"' };
  return rejected(reason, fromAwsCron(fields));
}

function cronFinding(parts: readonly string[]): Finding {
  const text = parts.join(" ");
  const fields = cronFields(parts);
  const problem = cronProblem(text);
  if (fields === undefined) {
    if (problem === undefined) return {};
    const advice = "Write minute, hour, day, month and weekday, optionally preceded by the second";
    return {
      reason: `it needs five, six, or seven fields but has ${text === "" ? 0 : parts.length}`,
      advice,
    };
  }
  const found =
    problem === undefined ? supportedFinding(parts, fields) : unsupportedFinding(parts, fields, problem);
  // Compare Spring's interpretation with the expression that the user will end up using: the suggested equivalent if the
  // original is rejected, and otherwise the original.
  const cron = found.reason === undefined ? text : found.equivalent?.cron;
  const spring = parts.length === 6 && typeof cron === "string" ? springNote(fields, cron) : undefined;
  const notes = [found.warning, spring].filter((note) => note !== undefined);
  if (notes.length === 0) return found;
  return { ...found, warning: [`It runs ${describeCron(String(cron))}`, ...notes].join(". ") };
}

/** Quartz has a seconds field and requires "?" in exactly one of the day fields. */
function hasQuartzFormat(parts: readonly string[], { day, weekday }: CronFields): boolean {
  return parts.length > 5 && (day === "?") !== (weekday === "?");
}

/** Reviews an expression that the calendar can use. */
function supportedFinding(parts: readonly string[], fields: CronFields): Finding {
  const words = describeCron(parts.join(" "));
  const vixie = fromVixieCron(fields);
  if (vixie !== fields && interpret(vixie)?.words !== words) return starFinding(parts, fields);
  const isQuartz = hasQuartzFormat(parts, fields);
  const quartz = isQuartz || fields.day === "?" ? interpret(fromQuartzCron(fields)) : undefined;
  if (quartz !== undefined && quartz.words !== words) {
    // Spring also accepts "?" but has no year field, so seven fields can only come from Quartz.
    if (isQuartz && parts.length === 7) return rejected(quartzReason(fields), fromQuartzCron(fields));
    const cause = hasWeekdayNumber(fields) ? QUARTZ_NUMBERS : QUARTZ_STEPS;
    return { warning: `${cause}. In Quartz ${alternative(quartz)}` };
  }
  const { second, minute, hour, month, year } = fields;
  if (![second, minute, hour, month, year].some((field) => field.includes("?"))) return {};
  return { warning: 'Holdfast reads "?" as "*", but some schedulers replace it with their start time' };
}

function springNote(fields: CronFields, cron: string): string | undefined {
  const translated = fromSpringCron(fields);
  if (translated === undefined) return undefined;
  const reading = interpret(translated);
  if (reading === undefined) return "In Spring it would never run";
  return reading.words === describeCron(cron) ? undefined : `In Spring ${alternative(reading)}`;
}

function alternative({ cron, words }: Interpretation): string {
  return `it would run ${words}; for that meaning, use "${cron}"`;
}

/** Returns true if the weekday field has a numeric weekday. A number after "/" or "#" is not a weekday. */
function hasWeekdayNumber({ weekday }: CronFields): boolean {
  return /(?:^|[,-])\d/.test(weekday);
}

function quartzReason(fields: CronFields): string {
  return hasWeekdayNumber(fields)
    ? `it uses the Quartz format. ${QUARTZ_NUMBERS}`
    : "it uses the Quartz format, in which it has a different meaning";
}

function starFinding(parts: readonly string[], fields: CronFields): Finding {
  const either = { ...fields, day: fields.day.replace(/^[*?]\//, "1-31/") };
  const cron = formatCron({ ...either, weekday: fields.weekday.replace(/^[*?]\//, "0-6/") });
  // Vixie cron has no form with six fields.
  const spring = parts.length === 6 ? fromSpringCron(fields) : undefined;
  const reason =
    spring === undefined
      ? 'Vixie cron requires both the day and the weekday to match if one starts with "*", but other schedulers require only one'
      : "Spring requires both the day and the weekday to match, but other schedulers require only one";
  return {
    ...rejected(reason, spring ?? fromUnixCron(fields)),
    advice: `To run when either matches, use "${cron}"`,
  };
}

/** Reviews an expression that the calendar cannot use. */
function unsupportedFinding(parts: readonly string[], fields: CronFields, problem: string): Finding {
  const all = Object.values(fields);
  // Jenkins derives "H" from the job name, and OpenBSD picks a random value for "~". Neither has an equivalent.
  if (all.some((field) => /(?:^|,)H(?:$|[,/(])|~/.test(field)))
    return {
      reason: 'Holdfast does not choose a value for "H" or "~"',
      advice: 'Use fixed values, and spread the runs with the option "jitter"',
    };
  const isQuartzOnly =
    fields.weekday === "L" || (hasQuartzFormat(parts, fields) && fromQuartzCron(fields) !== undefined);
  const unix = fromUnixCron(fields);
  // Try Spring's dialect if the Unix reading fails. A range such as "7-1" wraps in Holdfast but not in Spring, and Spring's
  // steps can match dates that Unix steps never match.
  const isSpring =
    parts.length === 6 && (hasWrappingCronRange(fields, false) || interpret(unix) === undefined);
  const translated = isQuartzOnly
    ? fromQuartzCron(fields)
    : ((isSpring ? fromSpringCron(fields) : undefined) ?? unix);
  const reading = interpret(translated);
  if (reading === undefined) {
    // Report the defect that remains after ranges and steps are expanded.
    const reason = (translated && cronProblem(formatCron(translated))) ?? problem;
    const names = FIELD_NAMES.slice(0, parts.length).join(", ");
    return parts.length === 5
      ? { reason }
      : { reason, advice: `Its ${parts.length} fields are read as ${names}` };
  }
  const hasStep = hasOversizedCronStep(fields);
  const faults = [
    hasWrappingCronRange(fields, isQuartzOnly) ? "a range cannot wrap around" : [],
    hasStep ? "a step cannot be larger than its field" : [],
  ].flat();
  const reason =
    fields.weekday === "L"
      ? 'a weekday of "L" means Saturday in Quartz and AWS. For the last Friday of the month, write "FRIL"'
      : faults.join(", and ") || problem;
  const advice = [
    hasStep
      ? 'A step restarts in every minute, hour, day or month; for a fixed interval, use the option "every"'
      : [],
    isQuartzOnly && /\d/.test(fields.weekday) ? QUARTZ_NUMBERS : [],
  ].flat();
  return {
    reason,
    equivalent: { cron: reading.cron },
    ...(advice.length > 0 ? { advice: advice.join(". ") } : {}),
  };
}

function rejected(reason: string, translated: CronFields | undefined): Finding {
  if (translated === undefined) return { reason: `${reason}; its weekday is invalid in that format` };
  const cron = formatCron(translated);
  const problem = cronProblem(cron);
  return problem === undefined ? { reason, equivalent: { cron } } : { reason: `${reason}; ${problem}` };
}

function interpret(fields: CronFields | undefined): Interpretation | undefined {
  const cron = fields === undefined ? undefined : formatCron(fields);
  return cron === undefined || cronProblem(cron) !== undefined
    ? undefined
    : { cron, words: describeCron(cron) };
}

type PastedCron = {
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

/** Separates a cron expression from what is often copied with it: quotes, typographic characters, a time zone, a command. */
function cleanPastedCron(expression: string): PastedCron {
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
    : words.findIndex((word) => !FIELD.test(abbreviateCronNames(word).replace(NAMES, "")));
  const trailing = words.slice(end).join(" ");
  const isComplete = first.startsWith("@") || end >= 5;
  // A misspelled weekday before a year is not a command.
  const isTypo = end === 5 && /^\S+ [\d*][\d,/-]*$/.test(trailing) && !COMMAND.test(words[end] ?? "");
  return isComplete && !isTypo && (COMMAND.test(trailing) || isTimeZone(trailing)) ? end : words.length;
}
