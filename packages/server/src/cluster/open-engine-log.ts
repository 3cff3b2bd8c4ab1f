import { SHARED_LOG_VERSION, sharedLogVersionOf, STORE_VERSION_MIN } from "@holdfast/engine/versions";
import { SharedLog, type SharedLogOptions } from "@holdfast/storage/shared";

/** Opens a shared log with the range of editions that this program can write. */
export function openEngineLog(options: Omit<SharedLogOptions, "edition" | "editionMin">): Promise<SharedLog> {
  return SharedLog.open({
    ...options,
    edition: SHARED_LOG_VERSION,
    editionMin: sharedLogVersionOf(STORE_VERSION_MIN),
  });
}
