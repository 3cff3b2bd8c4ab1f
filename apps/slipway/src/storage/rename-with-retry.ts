import { rename } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";

const IN_USE = new Set(["EPERM", "EACCES", "EBUSY"]);
const ATTEMPTS_MAX = process.platform === "win32" ? 20 : 1;
/** The delay grows by this much after each attempt, for a total of about five seconds. */
const BACKOFF_MS = 25;

/**
 * Renames a file or directory. Windows rejects the rename while a file in it is open, as it briefly is in a virus scanner or in a
 * process that was just killed.
 */
export async function renameWithRetry(from: string, to: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await rename(from, to);
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || !IN_USE.has((error as NodeJS.ErrnoException).code ?? "")) throw error;
    }
    await delay(attempt * BACKOFF_MS);
  }
}
