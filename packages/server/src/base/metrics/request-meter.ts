import { errorCatalogue } from "@holdfast/protocol";

import { toSample, type MetricSample } from "./metric-families.ts";

/** The rejection counters, initialized to zero because Prometheus misses the first increase of a new counter. */
const REJECTIONS = Object.entries(errorCatalogue)
  .filter(([, { source }]) => source === "ingress")
  .map(([code]) => [code, 0] as const);

/** Counts the responses of an HTTP server. The keys are bounded: HTTP status codes and codes from the error catalog. */
export class HttpStatusCounter {
  readonly #statuses = new Map<number, number>();
  readonly #rejections = new Map<string, number>(REJECTIONS);

  /** Counts a response. `rejection` is the error code if the server itself rejected the request. */
  recordResponse(status: number, rejection: string | undefined): void {
    this.#statuses.set(status, (this.#statuses.get(status) ?? 0) + 1);
    if (rejection !== undefined) this.#rejections.set(rejection, (this.#rejections.get(rejection) ?? 0) + 1);
  }

  measure(): MetricSample[] {
    return [
      ...[...this.#statuses].map(([status, count]) =>
        toSample("holdfast_ingress_requests_total", count, String(status)),
      ),
      ...[...this.#rejections].map(([error, count]) =>
        toSample("holdfast_ingress_refused_requests_total", count, error),
      ),
    ];
  }
}
