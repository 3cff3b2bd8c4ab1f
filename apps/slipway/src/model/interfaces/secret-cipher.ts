/** Encrypts variables at rest, so that only Slipway can read them. */
export interface SecretCipher {
  /**
   * Encrypts the text. `context` identifies its owner. Decryption requires the same context, so a ciphertext cannot be moved
   * to another owner.
   */
  seal(text: string, context: string): string;
  /** @throws TerminalError "secret_decrypt_failed" if the key or the context differs, or the ciphertext was modified. */
  open(sealed: string, context: string): string;
}
