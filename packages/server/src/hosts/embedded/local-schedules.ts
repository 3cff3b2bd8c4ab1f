/** The schedule API of an in-process engine. Requests are converted to the form that they would have over HTTP. */

import { scheduleJson, stringifyRequest, type ScheduleInfo, type Schedules } from "@holdfast/protocol";

import { ScheduleOperations } from "../../admin/index.ts";
import { type EngineAccess, withScheduleName } from "../../runtime/index.ts";

/**
 * Creates the schedule API. `create` and `update` also pass the schedule's warnings to `warn`, because callers rarely
 * inspect the return value.
 */
export function localSchedules(engine: EngineAccess, warn: (message: string) => void): Schedules {
  const operations = new ScheduleOperations(engine);
  const reported = (info: ScheduleInfo): ScheduleInfo => {
    for (const warning of info.warnings ?? []) warn(withScheduleName(info.name, warning));
    return cloneJson(info);
  };
  return {
    create: async (name, { service, handler }, options) =>
      reported(await operations.create(cloneJson({ ...scheduleJson(options), name, service, handler }))),
    get: async (name) => cloneJson(await operations.get(name)),
    list: async (filter) => cloneJson(await operations.list(filter)),
    update: async (name, changes) =>
      reported(await operations.update(name, cloneJson(scheduleJson(changes)))),
    pause: async (name, reason) => cloneJson(await operations.pause(name, { reason })),
    resume: async (name) => cloneJson(await operations.resume(name, {})),
    run: (name, options) => operations.run(name, options),
    backfill: async (name, request) => operations.backfill(name, cloneJson(request)),
    delete: (name) => operations.delete(name),
  };
}

/** Copies a value through JSON, so that dates become strings and the application shares no object with the engine's tables. */
function cloneJson<Value extends object>(value: Value): Value {
  return JSON.parse(stringifyRequest(value)) as Value;
}
