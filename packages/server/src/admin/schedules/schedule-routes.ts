/** `/schedules`. */

import type { ScheduleInfo } from "@holdfast/protocol";

import {
  exactJsonOf,
  param,
  queryBoolean,
  queryCount,
  readQuery,
  type AdminExchange,
  type AdminRoute,
} from "../exchange.ts";
import { seesPayloads } from "../payloads.ts";
import { SCHEDULE_PAGE_DEFAULT, SCHEDULE_PAGE_MAX, ScheduleDesk } from "./schedule-desk.ts";

/** A route of one schedule. */
function ofOne(
  act: (desk: ScheduleDesk, name: string, body: unknown, exchange: AdminExchange) => Promise<unknown>,
): AdminRoute {
  return async (exchange) => {
    readQuery(exchange);
    return {
      body: await act(
        new ScheduleDesk(exchange.engine),
        param(exchange, "name"),
        exactJsonOf(exchange),
        exchange,
      ),
    };
  };
}

function shown({ operator }: AdminExchange, info: ScheduleInfo): ScheduleInfo {
  if (seesPayloads(operator) || info.input === undefined) return info;
  return { ...info, input: { $hidden: Buffer.byteLength(JSON.stringify(info.input)) } };
}

export const scheduleRoutes = {
  list: async (exchange) => {
    const given = readQuery(exchange, "prefix", "service", "scope", "status", "missed", "limit", "cursor");
    const page = await new ScheduleDesk(exchange.engine).list({
      ...given,
      missed: queryBoolean(given.missed, "missed"),
      limit: queryCount(given.limit, "limit", SCHEDULE_PAGE_DEFAULT, SCHEDULE_PAGE_MAX),
    });
    return { body: { ...page, items: page.items.map((info) => shown(exchange, info)) } };
  },
  create: async (exchange) => {
    readQuery(exchange);
    return { body: await new ScheduleDesk(exchange.engine).create(exactJsonOf(exchange)) };
  },
  get: ofOne(async (desk, name, _body, exchange) => shown(exchange, await desk.get(name))),
  update: ofOne((desk, name, body) => desk.update(name, body)),
  delete: ofOne((desk, name) => desk.delete(name)),
  pause: ofOne((desk, name, body, { operator }) => desk.pause(name, body, operator.reason)),
  resume: ofOne((desk, name, body) => desk.resume(name, body)),
  run: ofOne((desk, name, body) => desk.run(name, body)),
  backfill: ofOne((desk, name, body) => desk.backfill(name, body)),
} as const satisfies Record<string, AdminRoute>;
