/** Implements `--preview-tags`, which selects the tags that start a preview when they are pushed to Slipway's registry. */

const PATTERN = /^[\w.*-]{1,128}$/;

export const MATCH_ALL_GIT_TAGS: readonly string[] = ["*"];

/** Parses "none" or a comma-separated list of patterns. Returns undefined for anything else. */
export function parseImageTagPatterns(text: string): readonly string[] | undefined {
  if (text === "none") return [];
  const patterns = text.split(",").map((each) => each.trim());
  return patterns.every((each) => PATTERN.test(each)) ? patterns : undefined;
}

/**
 * Returns whether a tag matches any pattern. "*" matches any characters. Everything else matches literally and is
 * case-sensitive.
 */
export function matchesImageTagPatterns(patterns: readonly string[], tag: string): boolean {
  return patterns.some((pattern) =>
    new RegExp(`^${pattern.replaceAll(".", "\\.").replaceAll(/\*+/g, ".*")}$`).test(tag),
  );
}
