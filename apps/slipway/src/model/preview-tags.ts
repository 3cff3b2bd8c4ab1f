/** `--preview-tags`: which tags start a preview when they are pushed to Slipway's registry. */

const PATTERN = /^[\w.*-]{1,128}$/;

export const ALL_TAGS: readonly string[] = ["*"];

/** Reads "none", or patterns with commas between them. Returns undefined if the text is neither. */
export function readTagPatterns(text: string): readonly string[] | undefined {
  if (text === "none") return [];
  const patterns = text.split(",").map((each) => each.trim());
  return patterns.every((each) => PATTERN.test(each)) ? patterns : undefined;
}

/** "*" matches any characters. Everything else matches itself, including its case. */
export function matchesTag(patterns: readonly string[], tag: string): boolean {
  return patterns.some((pattern) =>
    new RegExp(`^${pattern.replaceAll(".", "\\.").replaceAll(/\*+/g, ".*")}$`).test(tag),
  );
}
