/** Shows the server's preview of an input or a result, which may be truncated or hidden. */
import { counted, type ValuePreview } from "@holdfast/protocol";
import { shownLine, shownLines } from "@holdfast/protocol";
import type { JSX } from "preact";

type StoredValueProps = { readonly label: string; readonly value: ValuePreview };

export function StoredValue({ label, value }: StoredValueProps): JSX.Element {
  const { bytes, json, text, base64, truncated, hidden } = value;
  const shown = text ?? base64 ?? (json === undefined ? "" : JSON.stringify(json, null, 2));
  return (
    <figure class="value">
      <figcaption>
        <bdi>{shownLine(label)}</bdi>
        <span>
          {counted(bytes, "byte")}
          {base64 !== undefined && ", base64"}
          {truncated === true && ", truncated"}
        </span>
      </figcaption>
      {hidden === true && <p>Your role cannot view inputs and results.</p>}
      {/* `tabIndex` allows scrolling with the keyboard. */}
      {bytes > 0 && hidden !== true && (
        <pre tabIndex={0} aria-label={shownLine(label)} dir="auto">
          {shownLines(shown)}
        </pre>
      )}
    </figure>
  );
}
