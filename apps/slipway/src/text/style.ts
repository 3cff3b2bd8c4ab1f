import { controlSequence } from "./printable.ts";

/**
 * Applies terminal colors, or leaves text unchanged if the output does not support colors. Styled text must pass through
 * `printable`.
 */
export interface TextStyle {
  readonly bold: (text: string) => string;
  readonly dim: (text: string) => string;
  readonly green: (text: string) => string;
  readonly red: (text: string) => string;
  readonly cyan: (text: string) => string;
}

export function createStyle(hasColours: boolean): TextStyle {
  const code = (number: number) => (text: string) =>
    hasColours && text !== "" ? controlSequence(`${number}m`) + text + controlSequence("0m") : text;
  return { bold: code(1), dim: code(2), green: code(32), red: code(31), cyan: code(36) };
}
