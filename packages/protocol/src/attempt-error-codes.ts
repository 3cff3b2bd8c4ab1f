/** The numeric codes of an `ErrorMessage`. Any other code, usually 500, means that the handler threw an error. */

/** The handler issued a command that differs from the one in its journal. */
export const JOURNAL_MISMATCH = 570;

/** The engine sent a message that the protocol does not allow. */
export const PROTOCOL_VIOLATION = 571;

/**
 * The deployed code cannot continue the invocation although no command differs: a schema rejects a stored value, or the handler
 * no longer exists. Restate's SDKs use the codes from 570 upwards, so this one leaves a gap.
 */
export const INCOMPATIBLE_CODE = 590;
