/** A button that ends a pause. It appears wherever the pause is shown. */
import type { LimitRuleInfo } from "@holdfast/client";
import { escapeLine, formatLimitPattern } from "@holdfast/protocol";
import { SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import { useAsyncAction } from "../components/use-async-action.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";

type ResumeProps = { readonly rule: LimitRuleInfo; readonly onDone: () => void };

export function ResumeServiceButton({ rule: { pattern }, onDone }: ResumeProps): JSX.Element | null {
  const { admin } = useSession();
  const { isBusy, problem, perform } = useAsyncAction();
  if (!useHasMinRole("operator")) return null;
  const resume = async (): Promise<void> => {
    await admin.limitRules.resume(pattern);
    onDone();
  };
  return (
    <>
      <button disabled={isBusy} onClick={() => void perform(resume)}>
        Resume <SafeText>{formatLimitPattern(pattern).replace(/\/\*$/, "")}</SafeText>
      </button>
      {problem !== undefined && <span role="alert">{escapeLine(problem)}</span>}
    </>
  );
}
