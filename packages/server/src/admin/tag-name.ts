import { shortText, TAG_NAME, TAG_NAME_RULE } from "@holdfast/protocol";

import { invalid } from "../http/json-request.ts";

/** Validates a tag name in a request. Throws if it is invalid. */
export function tagName(name: string, field: string): string {
  if (TAG_NAME.test(name)) return name;
  throw invalid(`"${shortText(name, 100)}" is not a valid tag name: ${TAG_NAME_RULE}`, { field });
}
