/** Decides whether a new schedule may use a time zone name. */

import { truncateText } from "@holdfast/protocol";

import type { ScheduleLintResult } from "./lint-result.ts";
import { isTimeZone } from "./time-zone.ts";

const DISPLAY_LENGTH = 100;

/**
 * Matches abbreviations that Node accepts although they are not in the tz database. Their meanings can be surprising: Node
 * reads "BST" as Bangladesh time.
 */
const ABBREVIATION = /^(?!UTC|GMT|[CEMW]ET|[EMH]ST)[A-Z]{2}T$/i;

/** A place where each abbreviation is common, and its offset there. */
const PLACES: ReadonlyMap<string, readonly [location: string, offset: string]> = new Map([
  ["EST", ["America/New_York", "-05:00"]],
  ["EDT", ["America/New_York", "-04:00"]],
  ["CST", ["America/Chicago", "-06:00"]],
  ["CDT", ["America/Chicago", "-05:00"]],
  ["MST", ["America/Denver", "-07:00"]],
  ["MDT", ["America/Denver", "-06:00"]],
  ["PST", ["America/Los_Angeles", "-08:00"]],
  ["PDT", ["America/Los_Angeles", "-07:00"]],
  ["BST", ["Europe/London", "+01:00"]],
  ["CEST", ["Europe/Berlin", "+02:00"]],
]);

/** Returns false if the calendar cannot use the zone at all. */
export function isUsableZone(name: string): boolean {
  return !ABBREVIATION.test(name) && isTimeZone(name);
}

export function lintTimeZone(name: string): ScheduleLintResult {
  const [location, offset] = PLACES.get(name.toUpperCase()) ?? [];
  if (location !== undefined)
    return {
      error: `an abbreviation can refer to several time zones. Use a name such as "${location}" to follow daylight saving time, or "${offset}" for a fixed offset`,
    };
  if (ABBREVIATION.test(name))
    return {
      error: 'an abbreviation can refer to several time zones. Use a name such as "Europe/London"',
    };
  if (!isTimeZone(name))
    return {
      error: `"${truncateText(name, DISPLAY_LENGTH)}" is not a time zone. Use a name such as "Europe/Berlin", an offset such as "+02:00", or "UTC"`,
    };
  const [, sign, hours = ""] = /^Etc\/GMT([+-])([1-9]\d?)$/i.exec(name) ?? [];
  if (sign === undefined) return {};
  const fixed = `${sign === "+" ? "-" : "+"}${hours.padStart(2, "0")}:00`;
  return {
    warning: `Its offset is ${fixed}, because Etc/GMT names have the opposite sign. Use "${fixed}" to be explicit`,
  };
}
