/** Finds integers in JSON that lose digits as JavaScript numbers, such as the 64-bit ids of other languages. */

import { tagMarkedIntegers } from "./value-type-markers.ts";

const [QUOTE, BACKSLASH, PLUS, MINUS, POINT, ZERO, NINE, LETTER_E] = [
  0x22, 0x5c, 0x2b, 0x2d, 0x2e, 0x30, 0x39, 0x65,
];
const LOWER_CASE = 0x20;
/** Every integer with fewer digits is below 2^53. */
const DIGITS_MIN = 16;
/**
 * The maximum number of characters to read from a number. Any longer integer overflows to Infinity, and the error message
 * does not need more digits.
 */
const LENGTH_MAX = 320;

/**
 * Returns the first integer in `json` whose digits would change if JavaScript parsed and serialized it. Numbers that
 * JavaScript wrote are never reported. Numbers with a fraction or an exponent are also ignored, because that notation is
 * approximate anyway.
 */
export function findLossyInteger(json: Uint8Array): string | undefined {
  if (!hasLongDigitRun(json)) return undefined;
  for (let at = 0; at < json.length; at++) {
    const code = json[at] ?? 0;
    if (code === QUOTE) {
      for (at++; at < json.length && json[at] !== QUOTE; at++) if (json[at] === BACKSLASH) at++;
    } else if (code === MINUS || isDigit(code)) {
      const start = at;
      while (isInNumber(json[at + 1] ?? 0)) at++;
      if (at + 1 - start < DIGITS_MIN) continue;
      const text = String.fromCharCode(...json.subarray(start, Math.min(at + 1, start + LENGTH_MAX)));
      if (/^-?\d+$/.test(text) && significant(text) !== significant(Number(text).toExponential()))
        return text;
    }
  }
  return undefined;
}

/** Returns the first integer that `decodeValue` rounds. Unlike `JSON.parse`, it reads a marked integer as a bigint. */
export function findRoundedInteger(value: Uint8Array): string | undefined {
  // Almost every value fails the first test, and only one with a lossy integer is decoded.
  if (!hasLongDigitRun(value) || findLossyInteger(value) === undefined) return undefined;
  return findLossyInteger(new TextEncoder().encode(tagMarkedIntegers(new TextDecoder().decode(value))));
}

/** Returns the error message for a rounded integer. `subject` names the JSON value, such as "The input". */
export function precisionLossMessage(subject: string, integer: string | undefined): string {
  if (integer === undefined)
    return `${subject} contains an integer that JavaScript rounds. Pass it as a string, or as {"$bigint":"DIGITS"}.`;
  const formatted = integer.length > 40 ? `${integer.slice(0, 40)}...` : integer;
  return `${subject} contains the integer ${formatted}, which JavaScript rounds to ${Number(integer)}. Pass it as a string, or as {"$bigint":"${formatted}"}.`;
}

type RecipientService = {
  readonly acceptsLargeNumbers?: boolean;
  readonly handlers: ReadonlyArray<{
    readonly name: string;
    readonly on?: readonly string[];
    readonly acceptsLargeNumbers?: boolean;
  }>;
};

/** Returns true if the whole service accepts large numbers, or else if `handler` accepts them in its input. */
export function serviceTakesLargeNumbers(service: RecipientService, handler: string | undefined): boolean {
  return [service, service.handlers.find(({ name }) => name === handler)].some(
    (each) => each?.acceptsLargeNumbers === true,
  );
}

/** Returns true if all subscribers of an event accept large numbers. If it has none, any handler may be waiting for it. */
export function eventTakesLargeNumbers(name: string, services: readonly RecipientService[]): boolean {
  const all = services.flatMap((service) =>
    service.handlers.map(({ name: handler, on }) => ({
      on,
      accepts: serviceTakesLargeNumbers(service, handler),
    })),
  );
  const subscribers = all.filter(({ on }) => on?.includes(name));
  const recipients = subscribers.length > 0 ? subscribers : all;
  return recipients.length > 0 && recipients.every(({ accepts }) => accepts);
}

/**
 * Returns true if `json` has `DIGITS_MIN` consecutive digits that do not begin a string or a fraction. Sampling one byte in
 * every `DIGITS_MIN` finds any such run.
 */
function hasLongDigitRun(json: Uint8Array): boolean {
  for (let at = DIGITS_MIN - 1; at < json.length; at += DIGITS_MIN) {
    if (!isDigit(json[at] ?? 0)) continue;
    // A long run extends for at least half of `DIGITS_MIN` in one direction, so most numbers need not be measured.
    if (!isDigit(json[at - DIGITS_MIN / 2] ?? 0) && !isDigit(json[at + DIGITS_MIN / 2] ?? 0)) continue;
    let start = at;
    let end = at + 1;
    while (start > 0 && isDigit(json[start - 1] ?? 0)) start--;
    while (end < json.length && isDigit(json[end] ?? 0)) end++;
    if (end - start >= DIGITS_MIN && json[start - 1] !== QUOTE && json[start - 1] !== POINT) return true;
    at = end;
  }
  return false;
}

function isDigit(code: number): boolean {
  return code >= ZERO && code <= NINE;
}

function isInNumber(code: number): boolean {
  return (
    isDigit(code) || code === POINT || code === PLUS || code === MINUS || (code | LOWER_CASE) === LETTER_E
  );
}

/** The digits without the exponent and without trailing zeros. */
function significant(number: string): string {
  const digits = (number.split("e")[0] ?? "").replaceAll(/\D/g, "");
  let end = digits.length;
  while (digits[end - 1] === "0") end--;
  return digits.slice(0, end);
}
