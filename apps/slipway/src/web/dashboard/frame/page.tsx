/** A page of the dashboard. */
import { Sheet } from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";

type PageProps = {
  readonly title: string;
  readonly heading: ComponentChildren;
  readonly children?: ComponentChildren;
};

export function Page({ title, heading, children }: PageProps): JSX.Element {
  return (
    <Sheet title={`${title} · Slipway`} heading={heading}>
      {children}
    </Sheet>
  );
}
