/** Shows the server's preview of an input or a result, which may be truncated or hidden. */
import { countNoun, decodeBase64, type ValuePreview } from "@holdfast/protocol";
import { escapeLine, escapeLines } from "@holdfast/protocol";
import type { JSX } from "preact";

type StoredValueProps = { readonly label: string; readonly value: ValuePreview };

export function StoredValueView({ label, value }: StoredValueProps): JSX.Element {
  const { bytes, json, text, base64, truncated, hidden } = value;
  const content = textOfBytes(json);
  const formatted = content ?? text ?? base64 ?? (json === undefined ? "" : JSON.stringify(json, null, 2));
  return (
    <figure class="value">
      <figcaption>
        <bdi>{escapeLine(label)}</bdi>
        <span>
          {countNoun(bytes, "byte")}
          {content !== undefined && ", bytes shown as UTF-8"}
          {base64 !== undefined && ", base64"}
          {truncated === true && ", truncated"}
        </span>
      </figcaption>
      {hidden === true && <p>Your role cannot view inputs and results.</p>}
      {/* `tabIndex` allows scrolling with the keyboard. */}
      {bytes > 0 && hidden !== true && (
        <pre tabIndex={0} aria-label={escapeLine(label)} dir="auto">
          {escapeLines(formatted)}
        </pre>
      )}
    </figure>
  );
}

/** Returns the text of a bytes value, such as the input of a raw handler. Returns undefined for other values and binary data. */
function textOfBytes(json: unknown): string | undefined {
  const [only, ...others] = typeof json === "object" && json !== null ? Object.entries(json) : [];
  if (only?.[0] !== "$bytes" || typeof only[1] !== "string" || others.length > 0) return undefined;
  const bytes = decodeBase64(only[1]);
  try {
    return bytes && new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined; // The bytes are not UTF-8.
  }
}
