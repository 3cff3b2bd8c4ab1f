import { once } from "node:events";
import { PassThrough } from "node:stream";

import { unpackBackup, type BackupManifest } from "@holdfast/server/backup";

export type VerifiedBackup = {
  readonly contents: AsyncGenerator<Uint8Array, void, undefined>;
  /** Resolves once the whole backup has been read and verified. */
  readonly manifest: Promise<BackupManifest>;
};

/** Verifies a backup while it is being streamed. Reading `contents` throws if the backup is damaged or truncated. */
export function verifyBackupStream(contents: AsyncIterable<Uint8Array>): VerifiedBackup {
  const seen = new PassThrough({ highWaterMark: 1 });
  const manifest = unpackBackup(seen, { onManifest: () => undefined, onFile: () => () => undefined });
  // The reader of `contents` receives the error.
  manifest.catch(() => undefined);
  async function* pass(): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      for await (const chunk of contents) {
        if (!seen.write(chunk)) await Promise.race([once(seen, "drain"), manifest]);
        yield chunk;
      }
      seen.end();
      await manifest;
    } finally {
      seen.destroy();
    }
  }
  return { contents: pass(), manifest };
}
