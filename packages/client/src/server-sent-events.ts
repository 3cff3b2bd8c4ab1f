/** Parses the server-sent events of a stream. It supports the subset of the format that the server writes. */
import type { StreamEvent } from "@holdfast/protocol";

/** A complete block. `data` is absent if the block only reports a position. */
export type SseBlock = { readonly id: string; readonly data: string | undefined };

/** The value is the last field, and no earlier field contains text from users. */
const VALUE_FIELD = ',"value":';
const encoder = new TextEncoder();

export class SseParser {
  readonly #decoder = new TextDecoder();
  #rest = "";
  #id: string | undefined;
  #data: string | undefined;

  /** Returns the blocks that this chunk completes. A block that is cut off is never returned. */
  push(chunk: Uint8Array): SseBlock[] {
    const lines = this.#decoder.decode(chunk, { stream: true }).split("\n");
    lines[0] = this.#rest + (lines[0] ?? "");
    this.#rest = lines.pop() ?? "";
    const blocks: SseBlock[] = [];
    for (const line of lines) {
      if (line.startsWith("id: ")) this.#id = line.slice(4);
      else if (line.startsWith("data: ")) this.#data = line.slice(6);
      else if (line === "") {
        if (this.#id !== undefined) blocks.push({ id: this.#id, data: this.#data });
        this.#id = this.#data = undefined;
      }
    }
    return blocks;
  }
}

/** Returns the event in a block, with the exact stored bytes of an item. */
export function parseStreamEvent(data: string): StreamEvent<Uint8Array> {
  const at = data.indexOf(VALUE_FIELD);
  if (at >= 0) {
    const event = JSON.parse(`${data.slice(0, at)}}`) as { value: Uint8Array };
    event.value = encoder.encode(data.slice(at + VALUE_FIELD.length, -1));
    return event as StreamEvent<Uint8Array>;
  }
  const { base64 = "", ...event } = JSON.parse(data) as StreamEvent<Uint8Array> & { base64?: string };
  if (event.type !== "item") return event;
  return { ...event, value: Uint8Array.from(atob(base64), (character) => character.charCodeAt(0)) };
}
