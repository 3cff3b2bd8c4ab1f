import type { JSX } from "preact";

import { CopyButton } from "./copy-button.tsx";

export function CopyableCommand({ command }: { readonly command: string }): JSX.Element {
  return (
    <div class="command-line">
      <code dir="ltr">{command}</code>
      <CopyButton text={command} />
    </div>
  );
}
