import type { ComponentChildren, JSX } from "preact";
import { useId } from "preact/hooks";

type SectionProps = {
  readonly title: string;
  /** Secondary text after the title, such as a count. */
  readonly note?: ComponentChildren;
  /** Links or controls at the end of the title row. */
  readonly actions?: ComponentChildren;
  readonly children: ComponentChildren;
};

export function Section({ title, note, actions, children }: SectionProps): JSX.Element {
  const id = useId();
  return (
    <section class="section" aria-labelledby={id}>
      <div class="section-title">
        <h2>
          <b id={id}>{title}</b> {note !== undefined && <span>{note}</span>}
        </h2>
        {actions}
      </div>
      {children}
    </section>
  );
}
