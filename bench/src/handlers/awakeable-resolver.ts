/** Resolves awakeables through the ingress from the handler process, using the load generator's HTTP client. */
import { HttpConnection, type Address } from "../http/connection.ts";
import { requestTemplate } from "../http/request-template.ts";

/** The server may close a connection while a request is in flight. Retrying is safe because resolving is idempotent. */
const ATTEMPTS = 3;

export interface Resolver {
  /** Resolves the awakeable without waiting for the response. An error response terminates the process. */
  resolve(id: string): void;
}

export function createResolver(ingress: Address): Resolver {
  const free: HttpConnection[] = [];

  /** Returns an idle connection that is still open. The server may have closed connections that were idle for a long time. */
  function freeConnection(): HttpConnection | undefined {
    for (let connection = free.pop(); connection !== undefined; connection = free.pop())
      if (connection.isOpen) return connection;
    return undefined;
  }

  async function settle(id: string, tries = ATTEMPTS): Promise<void> {
    const connection = freeConnection() ?? (await HttpConnection.open(ingress));
    const shape = { method: "POST", path: `/restate/awakeables/${id}/resolve`, body: '"ok"' } as const;
    const request = requestTemplate(shape, ingress, 0)("");
    connection.send(request, {
      onResponse: ({ status, body }) => {
        free.push(connection);
        if (status < 200 || status > 299)
          throw new Error(`resolving an awakeable failed with status ${status}: ${body.toString()}`);
      },
      onError: (error) => {
        if (tries === 1) throw error;
        void settle(id, tries - 1); // A rejection terminates the process, which is intended.
      },
    });
  }

  return { resolve: (id) => void settle(id) };
}
