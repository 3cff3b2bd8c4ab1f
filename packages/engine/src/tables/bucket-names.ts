/** Encodes the parts of bucket keys that contain arbitrary text. */

/** No service name starts with this character. It sorts after them, so new calls never overtake a queue for attempts. */
export const IN_FLIGHT_MARK = "~";

/** Bucket keys are split at "/", and the store sorts them as parts of timer keys. */
export function escapeBucketPart(text: string): string {
  return text.replaceAll(/[^\w.-]/g, (unit) => `%${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

export function unescapeBucketPart(part: string): string {
  return part.replaceAll(/%(.{4})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)));
}

/** Returns the name that the in-flight limit of a rule has in place of a service name. */
export function inFlightLimitName(pattern: string): string {
  return IN_FLIGHT_MARK + escapeBucketPart(pattern);
}
