/** Sends OTLP over HTTP, with one POST per batch. It follows no redirects and ignores proxy environment variables. */

import { Agent as HttpAgent, request as requestHttp } from "node:http";
import { Agent as HttpsAgent, request as requestHttps } from "node:https";

import type { SpanSender } from "./span-exporter.ts";

export class OtlpHttpSender implements SpanSender {
  readonly #url: URL;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #agent: HttpAgent | HttpsAgent;

  constructor(url: URL, headers: Readonly<Record<string, string>>) {
    this.#url = url;
    this.#headers = headers;
    this.#agent = new (url.protocol === "https:" ? HttpsAgent : HttpAgent)({ keepAlive: true });
  }

  send(body: Uint8Array, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const request = (this.#url.protocol === "https:" ? requestHttps : requestHttp)(this.#url, {
        method: "POST",
        agent: this.#agent,
        headers: {
          ...this.#headers,
          "content-type": "application/x-protobuf",
          "content-length": body.length,
        },
        signal,
      });
      request.on("error", reject);
      request.on("response", (response) => {
        const { statusCode = 0 } = response;
        response.on("error", reject);
        // Discard the response body. The connection can be reused only after the body has been read.
        response.resume();
        response.on("end", () => {
          if (statusCode >= 200 && statusCode < 300) resolve();
          else reject(new Error(`${this.#url.host} returned status ${statusCode}`));
        });
      });
      request.end(body);
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}
