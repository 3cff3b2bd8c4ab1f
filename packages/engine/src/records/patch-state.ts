/** Replaces the state of an object or workflow, for operators. */
import type { ApplyOutcome } from "../effect.ts";
import type { PatchStateRecord } from "../log-record.ts";
import type { ObjectRow } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { updateStateVersion } from "../rules/core/state-versions.ts";
import { dropEmptyObject, editObject } from "../rules/dispatch/object-locks.ts";
import { clearLists } from "../rules/streams/state-lists.ts";
import { toObjectRowKey } from "../tables/tables.ts";

/**
 * Replaces the state. The request is rejected while an attempt that can write the state is running. That attempt works with
 * the state from its start, so it could overwrite the operator's change without having seen it.
 */
export function applyPatchState(context: ApplyContext, record: PatchStateRecord): ApplyOutcome {
  const { service, key } = record;
  const kind = context.tables.service(service)?.manifest.kind;
  const object = context.tables.objects.get(toObjectRowKey(record));
  // State outlives its service, and must remain editable. A cleared key has no row, so any key of its service is accepted.
  const hadState =
    context.tables.hasBehavior("patchStateOfRemovedService") &&
    ((object?.stateVersion ?? 0) > 0 || context.tables.meta.clearedServices?.includes(service) === true);
  if (kind === undefined && !hadState)
    return rejectRecord("service-not-found", `Service "${service}" is not registered`);
  if (kind === "service" && !hadState) {
    return rejectRecord("state-not-allowed", `"${service}" is a plain service and has no state`);
  }
  const writer = runningWriter(context, object);
  if (writer !== undefined) {
    return rejectRecord(
      "state-in-use",
      `State of ${service}/${key} is in use by ${writer}, which is running`,
    );
  }
  const version = object?.stateVersion ?? 0;
  if (record.expectedVersion >= 0 && record.expectedVersion !== version) {
    return rejectRecord(
      "state-version-conflict",
      `State of ${service}/${key} has version ${version}, not ${record.expectedVersion}`,
    );
  }
  const { stateValueBytesMax, stateBytesMax } = context.tables.settings;
  // If a name occurs twice, the last value wins.
  const state = record.prebuilt ?? new Map(record.entries);
  let total = 0;
  for (const [name, value] of state) {
    if (value.length > stateValueBytesMax) {
      return rejectRecord(
        "limit-exceeded",
        `State "${name}" has ${value.length} bytes; the limit stateValueBytesMax is ${stateValueBytesMax}`,
      );
    }
    total += name.length + value.length;
  }
  if (total > stateBytesMax) {
    return rejectRecord(
      "limit-exceeded",
      `The state has ${total} bytes; the limit stateBytesMax is ${stateBytesMax}`,
    );
  }
  const changed = editObject(context.tables, record);
  if (record.clearsLists === true) clearLists(context, changed);
  for (const name of record.removedLists ?? []) clearLists(context, changed, name);
  changed.state = state;
  changed.stateBytes = total;
  updateStateVersion(context.tables, service, changed);
  dropEmptyObject(context.tables, toObjectRowKey(record), changed);
  return { ok: true, detail: { version: changed.stateVersion } };
}

/** Returns the id of the running invocation that may write the state, if there is one. */
function runningWriter(context: ApplyContext, object: Readonly<ObjectRow> | undefined): string | undefined {
  const id = object?.holder ?? object?.runId;
  const row = id === undefined ? undefined : context.tables.invocations.get(id);
  // A restart whose journal is being copied counts as running, because its plan depends on the current state.
  const isRestarting = row?.status === "ready" && row.extras?.partial !== undefined;
  return row?.status === "running" || isRestarting ? id : undefined;
}
