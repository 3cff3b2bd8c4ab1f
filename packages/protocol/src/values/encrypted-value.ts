/** The prefix of values that `aesGcmCodec` stores. */
const ENCRYPTED = /^\s*\[\s*"\$encrypted"/;

/** Returns true if the stored value starts like an encrypted one. Only a codec with the key can tell whether it is valid. */
export function isEncrypted(value: Uint8Array): boolean {
  return ENCRYPTED.test(new TextDecoder().decode(value.subarray(0, 64)));
}
