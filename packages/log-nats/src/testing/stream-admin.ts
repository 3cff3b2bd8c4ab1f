/** Manages streams as an operator would, for the tests of other packages. */

import { jetstreamManager, type StreamAPI } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

export async function streamAdmin(
  hosts: readonly string[],
): Promise<{ readonly streams: StreamAPI } & AsyncDisposable> {
  const client = await connect({ servers: [...hosts] });
  const { streams } = await jetstreamManager(client);
  return { streams, [Symbol.asyncDispose]: () => client.close() };
}
