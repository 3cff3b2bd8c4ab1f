/** Schedules of an engine in the same process. Requests take the form that they would have over HTTP. */

import { scheduleJson, type Schedules } from "@holdfast/protocol";

import { ScheduleDesk } from "../admin/schedules/schedule-desk.ts";
import type { EngineAccess } from "../engine/engine-access.ts";

export function localSchedules(engine: EngineAccess): Schedules {
  const desk = new ScheduleDesk(engine);
  return {
    create: async (name, { service, handler }, options) =>
      copied(await desk.create(copied({ ...scheduleJson(options), name, service, handler }))),
    get: async (name) => copied(await desk.get(name)),
    list: async (filter) => copied(await desk.list(filter)),
    update: async (name, changes) => copied(await desk.update(name, copied(scheduleJson(changes)))),
    pause: async (name, reason) => copied(await desk.pause(name, { reason })),
    resume: async (name) => copied(await desk.resume(name, {})),
    run: (name, options) => desk.run(name, options),
    backfill: async (name, request) => desk.backfill(name, copied(request)),
    delete: (name) => desk.delete(name),
  };
}

/** Dates become text, and the program shares no object with the engine's tables. */
function copied<Value extends object>(value: Value): Value {
  return JSON.parse(JSON.stringify(value)) as Value;
}
