/** `GET /metrics`, for Prometheus and compatible scrapers. */

import type { HttpRequest, HttpResponse } from "../http/exchange.ts";
import { sendBytes } from "../http/response.ts";
import { formatFor, METRICS_TYPE, writeMetrics } from "../metrics/metrics-text.ts";
import type { Sample } from "../metrics/sample.ts";
import { readQuery, type AdminExchange } from "./exchange.ts";
import { samplesOfAll } from "./partitions/server-status.ts";
import { measureProblems, problemsOf } from "./problems.ts";

export async function getMetrics(exchange: AdminExchange): Promise<undefined> {
  const { engine, req, res } = exchange;
  readQuery(exchange);
  sendMetrics(
    req,
    res,
    await (engine.partitions === undefined ? ownSamples(exchange) : samplesOfAll(engine.partitions)),
  );
}

export async function ownSamples({
  engine,
  settings,
}: Pick<AdminExchange, "engine" | "settings">): Promise<readonly Sample[]> {
  return [
    ...(await engine.measure()),
    ...measureProblems(settings.problems?.() ?? problemsOf(engine)),
    ...(settings.meters ?? []).flatMap((meter) => meter.measure()),
  ];
}

export function sendMetrics(req: HttpRequest, res: HttpResponse, samples: readonly Sample[]): void {
  const format = formatFor(req.headers.accept);
  sendBytes(res, 200, METRICS_TYPE[format], [Buffer.from(writeMetrics(samples, format))]);
}
