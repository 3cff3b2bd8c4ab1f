import { countNoun, type StreamItemPreview } from "@holdfast/protocol";

/** Joins strings that bring their own line breaks or spaces, such as a model's tokens. Other items get one line each. */
export function joinStreamItems(items: readonly StreamItemPreview[]): string {
  const texts = items.map(({ bytes, json, text, base64, truncated, encrypted }) => {
    if (encrypted === true) return `(encrypted item, ${countNoun(bytes, "byte")})`;
    if (typeof json === "string") return json;
    return (text ?? base64 ?? JSON.stringify(json) ?? "") + (truncated === true ? "…" : "");
  });
  // One log line with a stray space must not merge all lines. Many tokens have such a space.
  const spaced = texts.filter((text) => /^ \S|\S $/.test(text)).length;
  const areChunks =
    items.every(({ json }) => typeof json === "string") &&
    (spaced >= texts.length / 3 || texts.some((text) => text.endsWith("\n")));
  return texts.join(areChunks ? "" : "\n");
}
