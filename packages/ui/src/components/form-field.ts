/** Returns the trimmed value of a field of the form in which the event occurred. */
export function fieldOf(event: Event, name: string): string {
  const value = new FormData((event.target as Element).closest("form") ?? undefined).get(name);
  return typeof value === "string" ? value.trim() : "";
}
