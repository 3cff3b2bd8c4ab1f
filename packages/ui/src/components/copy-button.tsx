import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

/** Browsers have no clipboard for pages that come over plain HTTP from another machine, so there is no button there. */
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
