/** Shows a journal value. The server sends only the beginning of a large value, and the full value on request. */
import type { ValuePreview } from "@holdfast/protocol";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { useSession } from "../session/session.ts";
import { StoredValueView } from "./stored-value.tsx";
import { ErrorAlert, useAsyncAction } from "./use-async-action.tsx";

/** The maximum size of a value that is shown in full. A browser takes seconds to lay out a larger value. */
const READ_BYTES_MAX = 4 * 1024 * 1024;

type JournalValueProps = {
  readonly label: string;
  readonly value: ValuePreview;
  readonly entry: { readonly id: string; readonly index: number };
};

export function JournalValueView({ label, value, entry: { id, index } }: JournalValueProps): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, perform } = useAsyncAction();
  const [full, setFull] = useState<ValuePreview>();
  const isText = value.base64 === undefined;
  const read = async (): Promise<void> => {
    const bytes = await admin.invocations.payload(id, index);
    // Do not parse the value, because that would round integers above 2^53.
    setFull({ bytes: bytes.length, text: new TextDecoder().decode(bytes) });
  };
  const save = async (): Promise<void> => {
    const bytes = (await admin.invocations.payload(id, index)) as Uint8Array<ArrayBuffer>;
    const link = document.createElement("a");
    link.href = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
    link.download = `${id}-${index}.${isText ? "txt" : "bin"}`;
    link.click();
    URL.revokeObjectURL(link.href);
  };
  return (
    <>
      <StoredValueView label={label} value={full ?? value} />
      {value.truncated === true && (
        <div class="actions">
          {full === undefined && isText && value.bytes <= READ_BYTES_MAX && (
            <button disabled={isBusy} onClick={() => void perform(read)}>
              Show full value
            </button>
          )}
          <button disabled={isBusy} onClick={() => void perform(save)}>
            Download
          </button>
          <ErrorAlert text={problem} />
        </div>
      )}
    </>
  );
}
