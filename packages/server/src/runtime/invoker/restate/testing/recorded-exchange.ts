import assert from "node:assert/strict";

import type { EndpointStream, HttpTransport } from "../http-exchange.ts";

export type RecordedExchange = { readonly events: string[]; readonly exchange: EndpointStream };

export type ExchangeOptions = {
  /** The size of the body to send before ending the request. If omitted, the request stays open. */
  readonly bytes?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly onHead?: (exchange: EndpointStream) => void;
};

/** Opens an exchange and records its events. */
export function openExchange(
  transport: HttpTransport,
  { bytes, headers = {}, onHead }: ExchangeOptions = {},
): RecordedExchange {
  const events: string[] = [];
  let hasWritten = false;
  const exchange: EndpointStream = transport.open(
    { method: "POST", path: "/invoke/script/go", headers },
    {
      onWritable: () => {
        if (hasWritten || bytes === undefined) return;
        hasWritten = true;
        exchange.write(new Uint8Array(bytes));
        exchange.end();
      },
      onHead: (status) => {
        events.push(`head ${status}`);
        onHead?.(exchange);
      },
      onData: (chunk) => events.push(`data ${chunk.length}`),
      onEnd: () => events.push("end"),
      onBroken: (reason, isReached) =>
        events.push(`broken ${isReached ? "reached" : "unreached"}: ${reason}`),
    },
  );
  assert.deepEqual(events, [], "nothing is told before it returns");
  return { events, exchange };
}
