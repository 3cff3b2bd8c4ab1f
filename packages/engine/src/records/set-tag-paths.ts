/**
 * Sets and removes the operator-defined paths that extract tags from a service's inputs. They apply only to invocations
 * created afterward.
 */
import { TAGS_MAX, type TagPath } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { SetTagPathsRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord, UNCHANGED } from "../rules/core/rejections.ts";

export function setTagPaths(
  { tables }: ApplyContext,
  { service, handler, paths }: SetTagPathsRecord,
): ApplyOutcome {
  const isChanged = (each: TagPath): boolean =>
    each.service === service && each.handler === handler && Object.hasOwn(paths, each.name);
  const added = Object.entries(paths).flatMap(([name, path]) =>
    path === null ? [] : [{ service, ...(handler === undefined ? {} : { handler }), name, path }],
  );
  const before = tables.tagPaths.filter(isChanged);
  if (before.length === added.length && before.every(({ name, path }) => paths[name] === path))
    return UNCHANGED;
  const all = [...tables.tagPaths.filter((each) => !isChanged(each)), ...added];
  const names = new Set(all.filter((each) => each.service === service).map(({ name }) => name));
  if (names.size > TAGS_MAX) {
    const message = `"${service}" would have ${names.size} operator-defined tags, but the limit is ${TAGS_MAX}: delete one first`;
    return rejectRecord("request-invalid", message);
  }
  tables.setTagPaths(all);
  return { ok: true };
}
