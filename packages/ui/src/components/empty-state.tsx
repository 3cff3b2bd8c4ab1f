import type { ComponentChildren, JSX } from "preact";

import { CopyableCommand } from "./copy-button.tsx";
import { Icon, type IconName } from "./icon.tsx";

type EmptyStateProps = {
  readonly icon: IconName;
  readonly title: string;
  readonly children: ComponentChildren;
  /** A shell command that does it. */
  readonly command?: string;
};

export function EmptyState({ icon, title, children, command }: EmptyStateProps): JSX.Element {
  return (
    <div class="empty-state">
      <Icon name={icon} />
      <b>{title}</b>
      <p>{children}</p>
      {command !== undefined && <CopyableCommand command={command} />}
    </div>
  );
}
