/** Returns the value of a field of the form in which the event occurred. Text that the user has entered is trimmed. */
export function fieldValue(event: Event, name: string): string {
  const form = (event.target as Element).closest("form") ?? undefined;
  const value = new FormData(form).get(name);
  if (typeof value !== "string") return "";
  // An input removes the line breaks of its initial value, which must survive an edit of another field.
  const field = form?.elements.namedItem(name);
  const initial = field instanceof HTMLInputElement ? field.defaultValue : "";
  return value === initial.replaceAll(/[\r\n]/g, "") ? initial : value.trim();
}
