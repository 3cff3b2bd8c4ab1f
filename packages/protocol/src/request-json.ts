import { HoldfastError } from "./errors.ts";
import { stringifyFiniteJson } from "./finite-json.ts";

/** Serializes a request. Throws `request-invalid` for a value that JSON would turn into null. */
export function stringifyRequest(request: object): string {
  return stringifyFiniteJson(
    request,
    (details, hint) => new HoldfastError("request-invalid", details, { hint }),
  );
}
