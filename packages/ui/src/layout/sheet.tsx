/** A page's heading with what stands below it. The heading is the answer. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect } from "preact/hooks";

type SheetProps = {
  /** For the window, and for the list of open tabs. */
  readonly title: string;
  readonly heading: ComponentChildren;
  readonly children?: ComponentChildren;
};

export function Sheet({ title, heading, children }: SheetProps): JSX.Element {
  useEffect(() => {
    document.title = title;
  }, [title]);
  return (
    <>
      <h1 tabIndex={-1}>{heading}</h1>
      {children}
    </>
  );
}
