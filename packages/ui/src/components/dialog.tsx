/** A modal dialog that is open while it is mounted. The button that confirms its action never has the initial focus. */
import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

import { ignoreRepeatedClick } from "./input-events.ts";

type DialogProps = {
  readonly class?: string;
  readonly "aria-label"?: string;
  readonly "aria-labelledby"?: string;
  /** True if the action cannot be undone. An optional field then does not get the focus, because Enter in it confirms. */
  readonly isFinal?: boolean;
  /** Must unmount the dialog. */
  readonly onClose: () => void;
  readonly children: ComponentChildren;
};

export function Dialog({ isFinal = false, onClose, ...props }: DialogProps): JSX.Element {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current;
    const fields = isFinal ? "[required], [autofocus]" : "input, select, textarea";
    dialog?.showModal();
    dialog?.querySelector<HTMLElement>(`${fields}, [data-dismiss]`)?.focus();
    // Closing the dialog before it is removed returns the focus to the button that opened it.
    return () => dialog?.close();
  }, []);
  return (
    <dialog
      {...props}
      ref={ref}
      onClose={({ currentTarget }) => currentTarget.isConnected && onClose()}
      onClickCapture={ignoreRepeatedClick}
    />
  );
}

export function DismissButton({ children }: { readonly children: ComponentChildren }): JSX.Element {
  return (
    <button
      type="button"
      data-dismiss
      onClick={({ currentTarget }) => currentTarget.closest("dialog")?.close()}
    >
      {children}
    </button>
  );
}
