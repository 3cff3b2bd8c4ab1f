/** A page's heading and content. The heading summarizes the most important information on the page. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect } from "preact/hooks";

type SheetProps = {
  /** The document title, shown in the window and tab. */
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
