/** Parses JSON that the user has typed or edited. */

/**
 * Parses the JSON, or throws an error to show next to the field. Rejects every integer outside the safe range, even if it
 * would survive parsing unchanged. The field may have been prefilled with a stored value whose digits were already rounded.
 */
export function typedJson(text: string): unknown {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new Error('Invalid JSON. Strings need double quotes, as in "yes".', { cause });
  }
  const unsafe = text
    .match(/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g)
    ?.find((token) => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)));
  if (unsafe === undefined) return value;
  throw new Error(
    `JavaScript rounds integers as large as ${unsafe.slice(0, 40)}, including those that this page shows. Enter the exact digits as a string, or as {"$bigint":"DIGITS"}.`,
  );
}
