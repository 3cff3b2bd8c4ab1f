/** Encrypts what only Slipway may read: variables at rest. */
export interface Secrets {
  /** `context` says what the text belongs to. It opens only with the same context, so nobody can move it elsewhere. */
  seal(text: string, context: string): string;
  /** @throws TerminalError "secret_decrypt_failed" when the key or the context is another one, or the text was changed. */
  open(sealed: string, context: string): string;
}
