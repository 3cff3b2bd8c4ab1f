/** Implements `payload_contains`, which finds a text in the forms in which values store it. */

/** How many levels of escaping and Base64 are decoded. The limit keeps the time linear in the size of the payload. */
const DEPTH_MAX = 3;
const BYTES_FIELD = '"$bytes":"';
const JSON_ESCAPE = /\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g;

export function payloadContains(payload: Uint8Array, text: string, depth = 0): boolean {
  const stored = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
  if (stored.includes(text)) return true;
  if (depth === DEPTH_MAX) return false;
  const contains = (decoded: Uint8Array): boolean => payloadContains(decoded, text, depth + 1);
  // Bytes values, such as the body of a webhook, are stored in Base64.
  const [, ...encoded] = stored.toString("latin1").split(BYTES_FIELD);
  if (encoded.some((rest) => contains(Buffer.from(rest.slice(0, rest.indexOf('"')), "base64")))) return true;
  if (!stored.includes("\\")) return false;
  // Senders differ in what they escape: Go writes "&" as \u0026, and Python escapes all non-ASCII characters.
  const escaped = stored.toString();
  const plain = escaped.replace(JSON_ESCAPE, (escape) => JSON.parse(`"${escape}"`) as string);
  return plain.length < escaped.length && contains(Buffer.from(plain));
}
