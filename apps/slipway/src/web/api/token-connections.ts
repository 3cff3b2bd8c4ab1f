import type { ServerResponse } from "node:http";

/** Closes a token's open connections when the token is removed: event streams, logs, commands, pushes and downloads. */
export class TokenConnections {
  readonly #byToken = new Map<string, Set<ServerResponse>>();
  /**
   * The ids of removed tokens. They are remembered because a token can be removed after a request is authenticated and
   * before the request is passed to `add`.
   */
  readonly #removed = new Set<string>();

  /** Returns false if the token has been removed. */
  add(tokenId: string, response: ServerResponse): boolean {
    if (this.#removed.has(tokenId)) return false;
    if (response.closed) return true;
    const open = this.#byToken.get(tokenId) ?? new Set();
    this.#byToken.set(tokenId, open.add(response));
    response.once("close", () => open.delete(response));
    return true;
  }

  closeAll(tokenId: string): void {
    this.#removed.add(tokenId);
    for (const response of this.#byToken.get(tokenId) ?? []) response.destroy();
    this.#byToken.delete(tokenId);
  }
}
