import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

/**
 * A button that copies `text`. It is hidden on pages served over plain HTTP from another machine, where browsers provide no
 * clipboard API.
 */
export function CopyButton({ text }: { readonly text: string }): JSX.Element | null {
  const [isCopied, setIsCopied] = useState(false);
  useEffect(() => setIsCopied(false), [text]);
  if (!isSecureContext) return null;
  const copy = async (): Promise<void> => {
    await navigator.clipboard.writeText(text);
    setIsCopied(true);
  };
  return (
    <button type="button" onClick={() => void copy()}>
      {isCopied ? "Copied" : "Copy"}
    </button>
  );
}

export function CopyableCommand({ command }: { readonly command: string }): JSX.Element {
  return (
    <div class="command-line">
      <code dir="ltr">{command}</code>
      <CopyButton text={command} />
    </div>
  );
}
