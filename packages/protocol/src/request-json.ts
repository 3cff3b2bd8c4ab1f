import { HoldfastError } from "./errors.ts";
import { finiteJson } from "./finite-json.ts";

/** Serializes a request. Throws `request-invalid` for a value that JSON would turn into null. */
export function requestJson(request: object): string {
  return finiteJson(request, (details, hint) => new HoldfastError("request-invalid", details, { hint }));
}
