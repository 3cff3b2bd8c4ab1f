/** Shows a failure with its code, hint and stack trace. */
import type { FailureInfo } from "@holdfast/protocol";
import { shownLines } from "@holdfast/protocol";
import { StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

export function FailureText({ failure }: { readonly failure: FailureInfo }): JSX.Element {
  const { message, errorCode, code, hint, stacktrace, cancelReason, abandonedSteps } = failure;
  return (
    <div class="failure">
      <p>
        <StateMark mark="fail" />
        <span>
          <bdi>{shownLines(message)}</bdi> <code>{errorCode ?? String(code)}</code>
        </span>
      </p>
      {cancelReason && <p class="hint">Cancel reason: {cancelReason}</p>}
      {abandonedSteps && <p class="hint">Abandoned steps: {shownLines(abandonedSteps.join(", "))}</p>}
      {hint !== undefined && <p class="hint">{shownLines(hint)}</p>}
      {stacktrace !== undefined && (
        <details>
          <summary>Stack trace</summary>
          <pre tabIndex={0} aria-label="Stack trace" dir="ltr">
            {shownLines(stacktrace)}
          </pre>
        </details>
      )}
    </div>
  );
}
