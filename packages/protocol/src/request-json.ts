/** Serializes requests without the silent conversions of `JSON.stringify`. */
import { HoldfastError } from "./errors.ts";

/**
 * Throws `request-invalid` for NaN, an infinite number or an invalid date. JSON would turn them into null, which selects a
 * field's default or removes its value.
 */
export function requestJson(request: object): string {
  return JSON.stringify(request, function (this: Record<string, unknown>, field, value: unknown) {
    const original = this[field];
    const isLost =
      typeof value === "number" ? !Number.isFinite(value) : value === null && original instanceof Date;
    if (!isLost) return value;
    const reason = `${JSON.stringify(field)} is ${String(original)}`;
    throw new HoldfastError(
      "request-invalid",
      { reason, field },
      { hint: "Pass a finite value, or omit the field." },
    );
  });
}
