import type { Schedules } from "@holdfast/protocol";

import type { Transport } from "../transport.ts";

export function scheduleAdmin(transport: Transport): Schedules {
  const toJson = transport.values.scheduleJson;
  return {
    create: async (name, { service, handler }, options) =>
      transport.exchange("POST", ["schedules"], { ...toJson(options), name, service, handler }),
    get: (name) => transport.json(["schedules", name]),
    list: (filter = {}) => transport.json(["schedules"], { query: { ...filter } }),
    update: async (name, changes) => transport.exchange("PATCH", ["schedules", name], toJson(changes)),
    pause: (name, reason) => transport.exchange("POST", ["schedules", name, "pause"], { reason }),
    resume: (name) => transport.exchange("POST", ["schedules", name, "resume"], {}),
    run: (name, options = {}) => transport.exchange("POST", ["schedules", name, "run"], options),
    backfill: (name, request) => transport.exchange("POST", ["schedules", name, "backfill"], request),
    delete: (name) => transport.json(["schedules", name], { method: "DELETE" }),
  };
}
