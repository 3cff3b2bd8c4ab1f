/** A large body as the chunks in which it arrived. It can move to another thread without being copied. */

/** A task consumes the chunks, so only `length` is valid after the body was passed to one. */
export type ChunkedBody = { readonly chunks: readonly Uint8Array<ArrayBuffer>[]; readonly length: number };

export type TaskBody = Uint8Array | ChunkedBody;

/** Bounds the time that a transfer takes, and the memory that a queued body uses beyond its length. */
export const BODY_CHUNKS_MAX = 1024;

/** Returns undefined if the chunks cannot be transferred. */
export function toChunkedBody(chunks: readonly Uint8Array[], length: number): ChunkedBody | undefined {
  return chunks.length <= BODY_CHUNKS_MAX && chunks.every(ownsBuffer) ? { chunks, length } : undefined;
}

/** Returns false if other arrays may share the buffer. */
export function ownsBuffer(chunk: Uint8Array): chunk is Uint8Array<ArrayBuffer> {
  const { buffer, length } = chunk;
  return buffer instanceof ArrayBuffer && buffer.byteLength === length;
}
