/** Logs warnings, in handlers and in browsers. Importing the protocol package for this would add 60 kB to a page. */

const logged = new Set<string>();

/** Logs each distinct message once, so the message must not contain a user's data. */
export function warnOnce(message: string): void {
  if (logged.has(message)) return;
  logged.add(message);
  console.warn(`holdfast: ${message}`);
}
