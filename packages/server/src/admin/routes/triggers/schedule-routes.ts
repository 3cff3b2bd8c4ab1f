/** The `/schedules` routes. */

import type { ScheduleInfo } from "@holdfast/protocol";

import { checkScheduleInputSize } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import {
  SCHEDULE_PAGE_DEFAULT,
  SCHEDULE_PAGE_MAX,
  ScheduleOperations,
} from "../../operations/schedules/schedule-operations.ts";
import {
  jsonBody,
  pathParam,
  booleanParam,
  countParam,
  readQuery,
  type AdminRequest,
  type AdminRoute,
} from "../request-context.ts";

function scheduleRoute(
  act: (operations: ScheduleOperations, name: string, body: unknown, exchange: AdminRequest) => unknown,
): AdminRoute {
  return async (exchange) => {
    readQuery(exchange);
    const operations = new ScheduleOperations(exchange.engine);
    return { body: await act(operations, pathParam(exchange, "name"), bodyOf(exchange), exchange) };
  };
}

/** Parses the body, unless its input is already known to be too large. */
function bodyOf(exchange: AdminRequest): unknown {
  const { inspection } = exchange;
  if (inspection !== undefined && "inputBytes" in inspection)
    checkScheduleInputSize(inspection.inputBytes, "input");
  return jsonBody(exchange);
}

function redactSchedule({ operator }: AdminRequest, info: ScheduleInfo): ScheduleInfo {
  if (maySeePayloads(operator) || info.input === undefined) return info;
  return { ...info, input: { $hidden: Buffer.byteLength(JSON.stringify(info.input)) } };
}

export const scheduleRoutes = {
  list: async (exchange) => {
    const input = readQuery(exchange, "prefix", "service", "scope", "status", "missed", "limit", "cursor");
    const page = await new ScheduleOperations(exchange.engine).list({
      ...input,
      missed: booleanParam(input.missed, "missed"),
      limit: countParam(input.limit, "limit", SCHEDULE_PAGE_DEFAULT, SCHEDULE_PAGE_MAX),
    });
    return { body: { ...page, items: page.items.map((info) => redactSchedule(exchange, info)) } };
  },
  create: async (exchange) => {
    readQuery(exchange);
    return { body: await new ScheduleOperations(exchange.engine).create(bodyOf(exchange)) };
  },
  get: scheduleRoute(async (operations, name, _body, exchange) =>
    redactSchedule(exchange, await operations.get(name)),
  ),
  update: scheduleRoute((operations, name, body) => operations.update(name, body)),
  delete: scheduleRoute((operations, name) => operations.delete(name)),
  purge: scheduleRoute((operations, name, body) => operations.purge(name, body)),
  pause: scheduleRoute((operations, name, body, { operator }) =>
    operations.pause(name, body, operator.reason),
  ),
  resume: scheduleRoute((operations, name, body) => operations.resume(name, body)),
  run: scheduleRoute((operations, name, body) => operations.run(name, body)),
  backfill: scheduleRoute((operations, name, body) => operations.backfill(name, body)),
} as const satisfies Record<string, AdminRoute>;
