/** Reads JSON integers without rounding: the option `exactIntegers`, and its counterpart for raw bodies. */
import { replaceUnsafeIntegers, withExactIntegers } from "@holdfast/protocol";

/** Decodes a handler's input. `fields` is the value of `InvocationRules.exactIntegers`. */
export function decodeWithExactIntegers(
  fields: readonly string[] | undefined,
  decode: () => unknown,
): unknown {
  return fields === undefined ? decode() : convertFields(withExactIntegers(decode), fields);
}

/**
 * Like `JSON.parse`, but returns an integer beyond `Number.MAX_SAFE_INTEGER` as a bigint. Use it for a raw input, and in a
 * verifier. An integer in one of `bigintFields` is a bigint regardless of its size.
 *
 * @throws SyntaxError if the body is not JSON.
 * @example
 * const { order } = parseJsonExactly(body, ["order"]) as { order: bigint };
 */
export function parseJsonExactly(body: Uint8Array | string, bigintFields: readonly string[] = []): unknown {
  const text = typeof body === "string" ? body : new TextDecoder().decode(body);
  const rounded: unknown = JSON.parse(text);
  // A reviver cannot read the source text on Node 20, so a second copy has the digits as strings.
  const quoted = replaceUnsafeIntegers(text, (digits) => `"${digits}"`);
  return convertFields(quoted === text ? rounded : restoreDigits(rounded, JSON.parse(quoted)), bigintFields);
}

function restoreDigits(rounded: unknown, quoted: unknown): unknown {
  if (typeof rounded === "number" && typeof quoted === "string") return BigInt(quoted);
  return replaceMembers(rounded, (member, name) =>
    restoreDigits(member, Reflect.get(quoted as object, name)),
  );
}

/** Converts the integers that are the values of `fields` at any depth, or the items of such values. */
function convertFields(value: unknown, fields: readonly string[], isListed = false): unknown {
  if (fields.length === 0) return value;
  if (isListed && Number.isSafeInteger(value)) return BigInt(value as number);
  return replaceMembers(value, (member, name) =>
    convertFields(member, fields, Array.isArray(value) ? isListed : fields.includes(name)),
  );
}

/** Changes an array or a plain object in place. */
function replaceMembers(value: unknown, replace: (member: unknown, name: string) => unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  // Each name is an own data property, including "__proto__", so assignment cannot trigger a setter.
  if (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype)
    for (const [name, member] of Object.entries(value)) Reflect.set(value, name, replace(member, name));
  return value;
}
