/**
 * A certificate that is reloaded while the server runs. Its files are polled every few seconds instead of being watched,
 * because file system notifications do not always report that a tool replaced a file by renaming it or by changing a
 * symlink.
 */

import { errorMessage } from "@holdfast/protocol";

import { readKeyPair, type TlsKeyPair, type KeyPairFiles } from "./tls-key-pair.ts";

/** The polling interval, in ms. */
const INTERVAL_MS = 5_000;

export class ReloadingCertificate implements Disposable {
  readonly files: KeyPairFiles;
  #current: TlsKeyPair;
  /** The reason why the last read did not produce a usable pair. */
  #reason: string | undefined;
  #failures = 0;
  readonly #timer: NodeJS.Timeout;
  #isReloading = false;

  private constructor(files: KeyPairFiles, current: TlsKeyPair) {
    this.files = files;
    this.#current = current;
    this.#timer = setInterval(() => {
      // Skip this poll if the previous read is still running, which can happen on a slow network file system.
      if (!this.#isReloading) void this.reload();
    }, INTERVAL_MS).unref();
  }

  /** Loads the certificate. Rejects in the same cases as `readKeyPair`. */
  static async open(files: KeyPairFiles): Promise<ReloadingCertificate> {
    return new ReloadingCertificate(files, await readKeyPair(files));
  }

  /** The newest usable pair. It stays the same object until the files change. */
  get current(): TlsKeyPair {
    return this.#current;
  }

  /**
   * The reason why the files do not contain a usable pair. A single failed read is not reported, because the certificate and
   * the key are replaced one after the other, and the read may have occurred in between.
   */
  get failure(): string | undefined {
    return this.#failures > 1 ? this.#reason : undefined;
  }

  /** Reloads the files. Never rejects. */
  async reload(): Promise<void> {
    this.#isReloading = true;
    try {
      const found = await readKeyPair(this.files);
      const { cert, key } = this.#current;
      if (found.cert !== cert || found.key !== key) this.#current = found;
      this.#failures = 0;
    } catch (error) {
      this.#reason = errorMessage(error);
      this.#failures += 1;
    }
    this.#isReloading = false;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
