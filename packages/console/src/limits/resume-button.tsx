/** A button that ends a pause. It appears wherever the pause is shown. */
import type { LimitRuleInfo } from "@holdfast/client";
import { shownLine, shownPattern } from "@holdfast/protocol";
import { Name } from "@holdfast/ui";
import type { JSX } from "preact";

import { useMay, useSession } from "../frame/session.ts";
import { useWork } from "../parts/use-work.tsx";

type ResumeProps = { readonly rule: LimitRuleInfo; readonly onDone: () => void };

export function ResumeButton({ rule: { pattern }, onDone }: ResumeProps): JSX.Element | null {
  const { admin } = useSession();
  const { isBusy, problem, perform } = useWork();
  if (!useMay("operator")) return null;
  const resume = async (): Promise<void> => {
    await admin.limitRules.resume(pattern);
    onDone();
  };
  return (
    <>
      <button disabled={isBusy} onClick={() => void perform(resume)}>
        Resume <Name>{shownPattern(pattern).replace(/\/\*$/, "")}</Name>
      </button>
      {problem !== undefined && <span role="alert">{shownLine(problem)}</span>}
    </>
  );
}
