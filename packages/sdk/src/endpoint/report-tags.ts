/**
 * Runs a handler's `tags` function at the start of an attempt, and reports the tags if they differ from the engine's stored
 * tags.
 */
import { hasTags, isTagValue, TAG_LENGTH_MAX, TAG_NAME_PATTERN, TAGS_MAX } from "@holdfast/protocol";

import { tagEntries, type TagsFunction } from "../definition/tag-paths.ts";
import { errorText } from "../replay/error-conversion.ts";
import type { Session } from "../replay/session.ts";

/** Never throws. It is better for an invocation to run without tags than to fail because of them. */
export function reportTags(session: Session, tagsOf: TagsFunction, input: unknown): void {
  const { tags: known, attempt } = session.start;
  // Older engines do not support tags.
  if (known === undefined) return;
  const warn = (problem: string): void => void (attempt === 1 && session.warn(problem));
  const found: Array<readonly [string, string]> = [];
  try {
    for (const [name, value] of tagEntries(tagsOf(input as never))) {
      if (value === undefined || value === null || value === "") continue;
      const text = toTagValue(value);
      if (text !== undefined && isTagValue(text) && TAG_NAME_PATTERN.test(name) && found.length < TAGS_MAX)
        found.push([name, text]);
      else warn(`ignoring the tag "${name.slice(0, 64)}": ${LIMITS}`);
    }
  } catch (error) {
    warn(`the \`tags\` function failed, so the invocation continues without its result: ${errorText(error)}`);
    return;
  }
  const tags = Object.fromEntries(found);
  if (found.length !== Object.keys(known).length || !hasTags(known, tags)) session.setTags(tags);
}

const LIMITS = `at most ${TAGS_MAX} tags are allowed, and each must be a string of up to ${TAG_LENGTH_MAX} characters, a number, a boolean or a date`;

function toTagValue(value: unknown): string | undefined {
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? undefined : value.toISOString();
  return ["string", "number", "boolean", "bigint"].includes(typeof value) ? String(value) : undefined;
}
