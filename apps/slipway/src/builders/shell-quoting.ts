/** Generates command lines for this machine's shell. As in npm, that is cmd.exe on Windows and /bin/sh elsewhere. */

export const isWindowsShell = process.platform === "win32";

/** Quotes a string as a single argument for /bin/sh, which is also the shell of images. */
export function quotePosix(text: string): string {
  return /^[\w./@%+=:,-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Quotes a path or a package name as a single argument. On Windows, neither can contain a double quote. */
export function quoteArgument(text: string): string {
  if (!isWindowsShell) return quotePosix(text);
  // A backslash before the closing quote would escape it.
  return /^[\w./@+:-]+$/.test(text) ? text : `"${text.replace(/\\+$/, "$&$&")}"`;
}

/** Returns a command line that runs `second` only if `first` succeeds. */
export function chainCommands(first: string, second: string): string {
  return isWindowsShell ? `(${first}) && (${second})` : `(${first}) || exit; ${second}`;
}
