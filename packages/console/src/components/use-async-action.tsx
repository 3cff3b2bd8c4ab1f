/**
 * Tracks the progress and the error of an async action that a button starts. Callers use the result to disable their buttons
 * and to show the error.
 */
import { errorText, SafeText, StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";

type AsyncAction = {
  readonly isBusy: boolean;
  readonly problem: string | undefined;
  readonly setProblem: (problem: string | undefined) => void;
  readonly perform: (work: () => Promise<void>) => Promise<void>;
  /** Wraps an action as a form's `onSubmit` handler. */
  readonly submitting: (work: (event: SubmitEvent) => Promise<void>) => (event: SubmitEvent) => void;
};

export function useAsyncAction(): AsyncAction {
  const [isBusy, setIsBusy] = useState(false);
  const [problem, setProblem] = useState<string>();
  const isRunning = useRef(false);
  const perform = async (work: () => Promise<void>): Promise<void> => {
    // The buttons are disabled only after the next render.
    if (isRunning.current) return;
    isRunning.current = true;
    setIsBusy(true);
    setProblem(undefined);
    try {
      await work();
    } catch (error) {
      setProblem(errorText(error));
    } finally {
      isRunning.current = false;
      setIsBusy(false);
    }
  };
  const submitting: AsyncAction["submitting"] = (work) => (event) => void perform(() => work(event));
  return { isBusy, problem, setProblem, perform, submitting };
}

export function ErrorAlert({ text }: { readonly text: string | undefined }): JSX.Element {
  return (
    <p class="problem" role="alert">
      {text !== undefined && (
        <>
          <StatusIcon mark="fail" /> <SafeText>{text}</SafeText>
        </>
      )}
    </p>
  );
}
