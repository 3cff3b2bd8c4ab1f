// Removes the signature of a Windows executable. An injected program would invalidate it, and prevent signing the result.

/** The offset of the field that holds the offset of the PE header. */
const HEADER_POINTER = 0x3c;
/** The offset, from the PE header of a 64-bit file, of the certificate table's position and size. */
const CERTIFICATE_ENTRY = 168;
const ENTRY_BYTES = 8;

/** The certificate table is the last part of a signed file. */
export function stripAuthenticode(binary: Buffer): Buffer {
  const entry = binary.readUInt32LE(HEADER_POINTER) + CERTIFICATE_ENTRY;
  const table = binary.readUInt32LE(entry);
  return table === 0 ? binary : Buffer.from(binary.subarray(0, table)).fill(0, entry, entry + ENTRY_BYTES);
}
