/** Sets the options and tag paths of a service, which override those of its deployment. */
import { TAGS_MAX, type TagPath } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { ConfigureServiceRecord, SetTagPathsRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord, UNCHANGED } from "../rules/core/rejections.ts";

/**
 * Sets the overrides on the service's newest revision. They are not carried over to a newer revision, and they are dropped
 * if the deployment is replaced. Running attempts keep the options that they started with.
 */
export function configureService(context: ApplyContext, record: ConfigureServiceRecord): ApplyOutcome {
  const { tables } = context;
  const { service: name, options } = record;
  const service = tables.service(name);
  if (service === undefined) return rejectRecord("service-not-found", `Service "${name}" is not registered`);
  if (options.workflowRetentionMs !== undefined && service.manifest.kind !== "workflow") {
    return rejectRecord("request-invalid", `"${name}" is not a workflow, so it has no workflowRetention`);
  }
  const row = tables.deployments.edit(service.deployment);
  const before = Object.hasOwn(row.overrides, name) ? row.overrides[name] : {};
  const others = Object.entries(row.overrides).filter(([other]) => other !== name);
  row.overrides = Object.fromEntries([...others, [name, { ...before, ...options }]]);
  tables.refreshServices();
  return { ok: true };
}

/** Sets and removes the paths that extract tags from inputs. They apply only to invocations created afterward. */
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
