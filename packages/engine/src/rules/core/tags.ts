/**
 * Assigns tags to invocations. The state machine extracts them from the input when it creates an invocation, so waiting
 * invocations have tags too. The handler's tag function takes precedence: each Start message carries the current tags, and
 * the SDK responds only if it computes different ones.
 */
import {
  decodeMessage,
  isTagValue,
  MessageType,
  ProtocolError,
  TAG_NAME_PATTERN,
  TAGS_MAX,
  type InputCommand,
  type StartMessage,
  type Tags,
} from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras } from "./apply-context.ts";
import { cachedInputDigest, extractCachedJsonValue } from "./input-digest.ts";

type Tag = readonly [name: string, value: string];

/**
 * Extracts tags from `input`, the encoded Input command. `kept` holds the tags of an earlier invocation with the same input.
 * A tag from `kept` is used unless a path extracts a tag with the same name.
 */
export function extractTags(tables: Tables, row: Invocation, input: Uint8Array, kept?: Tags): void {
  const sources = tables.tagSources(row.target);
  if (sources === undefined && kept === undefined) return;
  const value = inputValue(input);
  const picked = [...(sources?.paths ?? [])].flatMap(([name, path]): Tag[] => {
    const found = extractCachedJsonValue(value, path, cachedInputDigest(input));
    return found === undefined ? [] : [[name, found]];
  });
  setTags(row, [...Object.entries(kept ?? {}), ...picked]);
}

/** Adds the current tags to an attempt's Start message, except those that operators defined. */
export function addTagsToStartMessage(
  tables: Tables,
  start: StartMessage,
  row: Readonly<Invocation>,
): StartMessage {
  if (row.extras?.tags !== undefined || tables.tagSources(row.target) !== undefined)
    start.tags = Object.fromEntries(tagsSetBy(tables, row, "handler"));
  return start;
}

/**
 * Stores the tags that the handler's tag function returned. Tags that violate a limit are dropped, so tags never fail an
 * attempt.
 */
export function storeComputedTags(tables: Tables, row: Invocation, tags: Tags): void {
  const valid = Object.entries(tags).filter(
    ([name, value]) => TAG_NAME_PATTERN.test(name) && isTagValue(value),
  );
  setTags(row, [...valid.slice(0, TAGS_MAX), ...tagsSetBy(tables, row, "operator")]);
}

function tagsSetBy(tables: Tables, row: Readonly<Invocation>, who: "handler" | "operator"): readonly Tag[] {
  const ofOperators = tables.tagSources(row.target)?.ofOperators;
  const tags = Object.entries(row.extras?.tags ?? {});
  return tags.filter(([name]) => (ofOperators?.has(name) === true) === (who === "operator"));
}

/** Replaces the invocation's tags. If two tags have the same name, the later one wins. */
function setTags(row: Invocation, tags: readonly Tag[]): void {
  setExtras(row, { tags: tags.length === 0 ? undefined : Object.fromEntries(tags) });
}

function inputValue(input: Uint8Array): Uint8Array {
  try {
    return (decodeMessage(MessageType.Input, input) as InputCommand).value;
  } catch (error) {
    if (error instanceof ProtocolError) return new Uint8Array(0);
    throw error;
  }
}
