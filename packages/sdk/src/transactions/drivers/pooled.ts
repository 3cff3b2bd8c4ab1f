/** Runs transactions on pooled connections. */
import type { TransactionMode } from "../database.ts";
import type { Driver } from "./driver.ts";

export type ConnectionPool<Connection> = {
  take(): Promise<Connection>;
  /**
   * Returns a connection to the pool. A broken connection is closed instead, which makes the database roll back its
   * transaction.
   */
  release(connection: Connection, isBroken: boolean): void;
  query(text: string, connection?: Connection): Promise<readonly unknown[]>;
  begin(mode: TransactionMode): readonly string[];
  /** Rejects unless the database has committed. */
  commit(connection: Connection, mode: TransactionMode): Promise<unknown>;
};

export function pooledDriver<Connection>(
  pool: ConnectionPool<Connection>,
): Pick<Driver<Connection>, "query" | "transaction" | "discard"> {
  const discarded = new Set<Connection>();
  return {
    discard: (connection) => void discarded.add(connection),
    query: (text, tx) => pool.query(text, tx),
    async transaction(work, mode) {
      const connection = await pool.take();
      let isTaken = true;
      const release = (isBroken: boolean): void => {
        if (isTaken) pool.release(connection, isBroken);
        isTaken = false;
      };
      // Closing the connection frees the locks even if `work` hangs.
      const close = (): void => release(true);
      mode.signal.addEventListener("abort", close);
      try {
        mode.signal.throwIfAborted();
        for (const text of pool.begin(mode)) await pool.query(text, connection);
        const result = await work(connection);
        await pool.commit(connection, mode);
        return result;
      } catch (error) {
        if (isTaken) await pool.query("ROLLBACK", connection).catch(close);
        throw error;
      } finally {
        mode.signal.removeEventListener("abort", close);
        release(discarded.delete(connection));
      }
    },
  };
}

/** Replaces `release` on the handle that the transaction function receives. */
export function keepConnection(): void {
  // Do nothing. The connection is returned to the pool when the transaction ends.
}
