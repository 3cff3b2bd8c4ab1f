/** The `/history` and `/audit` routes. */

import {
  HoldfastError,
  parseDuration,
  parseInstant,
  METRIC_SERIES_KINDS,
  type MetricsResponse,
} from "@holdfast/protocol";

import { asTimestamp, invalidRequest, oneOf, sendBytes } from "../../../base/index.ts";
import { isAuditId } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import type { MetricsQuery } from "../../operations/history/metrics-query.ts";
import { METRICS_RETENTION_MS } from "../../operations/history/metrics-resolution-tiers.ts";
import { type AdminRequest, type AdminResponse, parsePageSize, readQuery } from "../request-context.ts";

const PARAMETERS = ["last", "from", "to", "points", "kinds", "service", "handler", "key", "by"] as const;

type Parameters = Readonly<Partial<Record<(typeof PARAMETERS)[number], string>>>;

export async function getMetricsHistory(exchange: AdminRequest): Promise<undefined> {
  const parameters = readQuery(exchange, ...PARAMETERS);
  const { points, kinds, service, handler, key, by = "handler" } = parameters;
  const query: MetricsQuery = {
    ...periodOf(parameters, exchange.engine.now()),
    points: points === undefined ? undefined : pointsOf(points),
    kinds: kinds?.split(",").map((kind) => oneOf(...METRIC_SERIES_KINDS)(kind, "kinds")),
    by: oneOf("handler", "service", "server")(by, "by"),
    service,
    handler,
    key,
  };
  const { history } = exchange.settings;
  if (history === undefined)
    throw new HoldfastError("not-found", {}, { message: "This engine does not record history" });
  sendBytes(
    exchange.res,
    200,
    "application/json",
    await encode(await history.read(query, "all"), exchange.engine),
  );
}

/** Encodes one series at a time, because a month of history can have a million points. */
async function encode(
  { series, ...rest }: MetricsResponse,
  engine: AdminRequest["engine"],
): Promise<Uint8Array[]> {
  const chunks = [Buffer.from(`${JSON.stringify(rest).slice(0, -1)},"series":[`)];
  for (const [index, one] of series.entries()) {
    chunks.push(Buffer.from(`${index === 0 ? "" : ","}${JSON.stringify(one)}`));
    await engine.pause();
  }
  return [...chunks, Buffer.from("]}")];
}

function periodOf({ last, from, to }: Parameters, now: number): MetricsQuery {
  if (from === undefined && to === undefined) {
    const lastMs = parseDuration(last ?? "24h");
    if (lastMs === undefined || lastMs <= 0 || lastMs > METRICS_RETENTION_MS)
      throw invalidRequest('"last" must be a duration of up to 30 days, such as 6h or 7d', { field: "last" });
    return { lastMs };
  }
  if (last !== undefined)
    throw invalidRequest('specify either "last", or "from" and "to"', { field: "last" });
  if (from === undefined) throw invalidRequest('"to" requires "from"', { field: "from" });
  const [start, end] = [timeOf(from, "from"), to === undefined ? Infinity : timeOf(to, "to")];
  if (start >= end) throw invalidRequest('"from" must be earlier than "to"', { field: "from" });
  if (start > now) throw invalidRequest('"from" must not be in the future', { field: "from" });
  const oldest = now - METRICS_RETENTION_MS;
  if (end <= oldest) throw invalidRequest('"to" must be within the last 30 days', { field: "to" });
  return { from: Math.max(start, oldest), to: end };
}

function timeOf(text: string, field: string): number {
  const at = /^\d{1,16}(\.\d+)?$/.test(text) ? Math.floor(Number(text)) : parseInstant(text);
  if (at !== undefined) return at;
  throw invalidRequest(`"${field}" must be epoch milliseconds or a time such as 2026-11-23T10:00:00Z`, {
    field,
  });
}

function pointsOf(text: string): number {
  if (/^\d{1,15}$/.test(text) && Number(text) >= 2) return Number(text);
  throw invalidRequest('"points" must be an integer of at least 2', { field: "points" });
}

const PAGE_DEFAULT = 50;

export async function listAuditLog(exchange: AdminRequest): Promise<AdminResponse> {
  const query = readQuery(exchange, "name", "action", "contains", "after", "before", "limit", "cursor");
  const { limit, cursor, after, before, ...filter } = query;
  if (cursor !== undefined && !isAuditId(cursor))
    throw invalidRequest('"cursor" is not a valid cursor for this list');
  const page = await exchange.audit.list(
    {
      ...filter,
      after: after === undefined ? undefined : asTimestamp(after, "after"),
      before: before === undefined ? undefined : asTimestamp(before, "before"),
    },
    { limit: parsePageSize(limit, PAGE_DEFAULT), cursor },
  );
  if (maySeePayloads(exchange.operator)) return { body: page };
  return { body: { ...page, items: page.items.map(({ value: _value, ...entry }) => entry) } };
}
