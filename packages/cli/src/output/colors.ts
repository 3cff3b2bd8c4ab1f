/** Terminal colors. */
const CODES = {
  bold: 1,
  dim: 2,
  red: 31,
  green: 32,
  yellow: 33,
  blue: 34,
  magenta: 35,
  cyan: 36,
} as const;

export type AnsiStyle = keyof typeof CODES;

export type Colorizer = (style: AnsiStyle, text: string) => string;

export const noColor: Colorizer = (_style, text) => text;

export function colorize(style: AnsiStyle, text: string, escape = "\u001b"): string {
  return text === "" ? "" : `${escape}[${CODES[style]}m${text}${escape}[0m`;
}

/** Returns true for a terminal, unless colors are turned off (https://no-color.org). */
export function shouldUseColor(
  stream: { readonly isTTY?: boolean },
  variables: Readonly<Record<string, string | undefined>>,
): boolean {
  const { NO_COLOR: noColour = "", TERM: term } = variables;
  return stream.isTTY === true && noColour === "" && term !== "dumb";
}
