/** The `/history` route. */

import { HoldfastError, parseDuration, SERIES_KINDS, type HistoryInfo } from "@holdfast/protocol";

import { HISTORY_KEPT_MS } from "../history/history.ts";
import { invalid, oneOf } from "../http/json-request.ts";
import { readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";

export async function getHistory(exchange: AdminExchange): Promise<AdminAnswer> {
  const { last = "24h", kinds, service, key } = readQuery(exchange, "last", "kinds", "service", "key");
  const lastMs = parseDuration(last);
  if (lastMs === undefined || lastMs <= 0 || lastMs > HISTORY_KEPT_MS)
    throw invalid('"last" must be a duration of up to 30 days, such as 6h or 7d', { field: "last" });
  const { history } = exchange.settings;
  if (history === undefined)
    throw new HoldfastError("not-found", {}, { message: "This engine does not record history" });
  const chosen = kinds?.split(",").map((kind) => oneOf(...SERIES_KINDS)(kind, "kinds"));
  const body: HistoryInfo = await history.read({ lastMs, kinds: chosen, service, key });
  return { body };
}
