import { errorCatalogue } from "@holdfast/protocol";

import { sample, type Sample } from "./sample.ts";

/** The rejection counters, initialized to zero because Prometheus misses the first increase of a new counter. */
const REFUSALS = Object.entries(errorCatalogue)
  .filter(([, { source }]) => source === "ingress")
  .map(([code]) => [code, 0] as const);

/** Counts the responses of an HTTP server. The keys are bounded: HTTP status codes and codes from the error catalog. */
export class RequestMeter {
  readonly #statuses = new Map<number, number>();
  readonly #refusals = new Map<string, number>(REFUSALS);

  /** Counts a response. `refusal` is the error code if the server itself rejected the request. */
  answered(status: number, refusal: string | undefined): void {
    this.#statuses.set(status, (this.#statuses.get(status) ?? 0) + 1);
    if (refusal !== undefined) this.#refusals.set(refusal, (this.#refusals.get(refusal) ?? 0) + 1);
  }

  measure(): Sample[] {
    return [
      ...[...this.#statuses].map(([status, count]) =>
        sample("holdfast_ingress_requests_total", count, String(status)),
      ),
      ...[...this.#refusals].map(([error, count]) =>
        sample("holdfast_ingress_refused_requests_total", count, error),
      ),
    ];
  }
}
