/** Splits a stream of chunks of any size into parts of `partBytes` bytes. The last part may be shorter. */
export async function* rechunk(
  contents: AsyncIterable<Uint8Array>,
  partBytes: number,
): AsyncGenerator<Uint8Array<ArrayBuffer>, void, undefined> {
  let part = new Uint8Array(partBytes);
  let length = 0;
  for await (const chunk of contents) {
    // Copy the bytes, because the producer may reuse its buffer.
    for (let at = 0; at < chunk.length;) {
      const taken = chunk.subarray(at, at + partBytes - length);
      part.set(taken, length);
      at += taken.length;
      length += taken.length;
      if (length < partBytes) continue;
      yield part;
      part = new Uint8Array(partBytes);
      length = 0;
    }
  }
  if (length > 0) yield part.subarray(0, length);
}
