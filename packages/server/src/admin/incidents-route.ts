/** `GET /incidents` */

import { HoldfastError } from "@holdfast/protocol";

import { readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";

export async function getIncidents(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const { incidents } = exchange.settings;
  if (incidents === undefined)
    throw new HoldfastError("not-found", {}, { message: "This engine looks for no incidents" });
  return { body: await incidents.report() };
}
