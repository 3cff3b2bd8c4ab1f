/**
 * Reports the query parameters and fields that a route ignores. Rejecting them would break clients that work today, so a
 * client must ask for that with `Prefer: handling=strict`.
 */

import type { ServerResponse } from "node:http";

import { ApiError } from "./problem-details.ts";

const IGNORED_HEADER = "X-Slipway-Ignored";
const STRICT = /(?:^|,)\s*handling\s*=\s*"?strict"?\s*(?:[,;]|$)/i;
const NAMES_MAX = 10;
const NAME_CHARACTERS_MAX = 40;
/** Limits the memory and the log lines that clients can cause. */
const WARNINGS_MAX = 100;

/** Receives the ignored names of one request, before its route runs. */
export type IgnoredInputListener = (names: readonly string[]) => void;

export class IgnoredInputReporter {
  readonly #warned = new Set<string>();
  readonly #onWarning: (message: string) => void;

  constructor(onWarning: (message: string) => void) {
    this.#onWarning = onWarning;
  }

  listener(
    { method, path }: { readonly method: string; readonly path: string },
    request: Request,
    response: ServerResponse,
  ): IgnoredInputListener {
    return (names) => {
      if (names.length === 0) return;
      const list = names
        .slice(0, NAMES_MAX)
        .map((name) => encodeURIComponent(Buffer.from(name.slice(0, NAME_CHARACTERS_MAX)).toString()))
        .join(", ");
      if (STRICT.test(request.headers.get("prefer") ?? ""))
        throw new ApiError(400, "invalid", `This route does not support: ${list}. Nothing was changed.`, {
          hint: "GET /v1/openapi.json describes the format of each request.",
        });
      response.setHeader(IGNORED_HEADER, list);
      const warning = `A request to ${method} ${path} had parameters or fields that the route ignores: ${list}. Correct or remove them in the client.`;
      if (this.#warned.has(warning) || this.#warned.size >= WARNINGS_MAX) return;
      this.#warned.add(warning);
      this.#onWarning(warning);
    };
  }
}
