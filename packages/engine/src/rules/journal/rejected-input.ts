/** Recognizes the failure that an SDK reports when it rejects a handler's input before calling the handler. */
import { INPUT_REJECTED, type Result } from "@holdfast/protocol";

/**
 * Restate's SDKs identify this failure only by its message. These are the messages of the TypeScript, Go, Python and Rust
 * SDKs.
 */
const RESTATE_TEXT =
  /^(?:\[\d+\] )?(?:Failed to deserialize input|request could not be decoded into handler input type|Unable to parse an input argument|Cannot decode input payload)/;

export function isInputRejection(result: Result | undefined, isRestate: boolean): boolean {
  if (result?.kind !== "failure") return false;
  const { code, message, metadata = [] } = result.failure;
  if (isRestate) return RESTATE_TEXT.test(message);
  return code === 400 && metadata.some(([key, value]) => key === "holdfast.code" && value === INPUT_REJECTED);
}
