/** Selects the JSON Schema errors that prove that a handler would reject a value. */

import type { OutputUnit } from "@cfworker/json-schema";

/** A character beyond U+FFFF counts as one character in some libraries and patterns, and as two in others. */
const SURROGATE = /[\ud800-\udfff]|\\u[dD][89a-fA-F]/;
const COUNTS_CHARACTERS = new Set(["minLength", "maxLength", "pattern", "format"]);
/** These keywords can fail because a nested check has passed, so no nested error shows the cause. */
const OPAQUE = new Set(["not", "oneOf", "if", "contains", "maxContains", "minContains", "uniqueItems"]);

/**
 * Returns a test for the `errors` of `value`, which was parsed from `text`. Returns undefined if the text has nothing that makes
 * an error inconclusive.
 */
export function conclusiveErrorTest(
  errors: readonly OutputUnit[],
  value: unknown,
  text: string,
): ((error: OutputUnit) => boolean) | undefined {
  const hasSurrogate = SURROGATE.test(text);
  if (!hasSurrogate && !text.includes('"$')) return undefined;
  const isInTaggedValue = taggedLocationTest(value);
  const isInconclusive = ({ keyword, instanceLocation }: OutputUnit): boolean =>
    OPAQUE.has(keyword) ||
    (hasSurrogate && (COUNTS_CHARACTERS.has(keyword) || keyword === "propertyNames")) ||
    isInTaggedValue(instanceLocation);
  const affected = new Set(errors.filter(isInconclusive).flatMap(enclosingLocations));
  // If one alternative may match, the errors of the other alternatives prove nothing.
  const undecided = new Set(
    errors
      .filter(
        ({ keyword, instanceLocation: at }) =>
          (keyword === "anyOf" || OPAQUE.has(keyword)) && affected.has(at),
      )
      .map(({ instanceLocation }) => instanceLocation),
  );
  return (error) => !isInconclusive(error) && !enclosingLocations(error).some((at) => undecided.has(at));
}

/** The result includes the error's own location. */
function enclosingLocations({ instanceLocation }: OutputUnit): string[] {
  const segments = instanceLocation.split("/");
  return segments.map((_, index) => segments.slice(0, index + 1).join("/"));
}

/** Returns a test for the locations of tagged values and of their contents. It reads each member once, because reading may parse it. */
function taggedLocationTest(root: unknown): (location: string) => boolean {
  type Member = { readonly value: unknown; readonly isTagged: boolean };
  const members = new Map<string, Member>([["#", { value: root, isTagged: isTaggedValue(root) }]]);
  const memberAt = (location: string): Member => {
    const known = members.get(location);
    if (known !== undefined) return known;
    const slash = location.lastIndexOf("/");
    const parent = memberAt(location.slice(0, slash));
    const name = decodeURIComponent(location.slice(slash + 1))
      .replaceAll("~1", "/")
      .replaceAll("~0", "~");
    const value: unknown = Reflect.get(Object(parent.value) as object, name);
    const member = { value, isTagged: parent.isTagged || isTaggedValue(value) };
    members.set(location, member);
    return member;
  };
  return (location) => memberAt(location).isTagged;
}

/** Matches the forms `{"$date":…}` and `["$encrypted",…]` with any name, because a later SDK can add tags. */
function isTaggedValue(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  const [tag, other] = Array.isArray(value) ? [value[0] as unknown] : Object.keys(value);
  return typeof tag === "string" && other === undefined && /^\$\D/.test(tag);
}
