import { HoldfastError } from "@holdfast/protocol";

/** Creates a `config-invalid` error that has its own message, instead of one about the value of a single setting. */
export function configError(message: string, hint: string): HoldfastError {
  return new HoldfastError("config-invalid", {}, { message, hint });
}
