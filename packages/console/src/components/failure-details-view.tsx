import type { FailureInfo } from "@holdfast/protocol";
import { escapeLines } from "@holdfast/protocol";
import { StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";

export function FailurePanel({ failure }: { readonly failure: FailureInfo }): JSX.Element {
  const { message, errorCode, code, hint, stacktrace, cancelReason, abandonedSteps } = failure;
  return (
    <div class="failure">
      <p>
        <StatusIcon mark="fail" />
        <span>
          <bdi>{escapeLines(message)}</bdi> <code>{errorCode ?? String(code)}</code>
        </span>
      </p>
      {cancelReason && <p class="hint">Cancel reason: {cancelReason}</p>}
      {abandonedSteps && <p class="hint">Abandoned steps: {escapeLines(abandonedSteps.join(", "))}</p>}
      {hint !== undefined && <p class="hint">{escapeLines(hint)}</p>}
      {stacktrace !== undefined && (
        <details>
          <summary>Stack trace</summary>
          <pre tabIndex={0} aria-label="Stack trace" dir="ltr">
            {escapeLines(stacktrace)}
          </pre>
        </details>
      )}
    </div>
  );
}
