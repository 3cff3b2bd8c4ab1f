/** Returns the message of an error, followed by its hint if it has one. */
export function errorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (!("hint" in error) || typeof error.hint !== "string") return error.message;
  return `${error.message}. ${error.hint}`.replace(/([.?!])\./, "$1");
}
