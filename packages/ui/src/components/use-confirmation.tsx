import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";

import { ConfirmDialog } from "./confirm-dialog.tsx";

type Request = {
  readonly title: string;
  /** The consequences of the action. */
  readonly text: string;
  readonly details?: ComponentChildren;
  readonly yes: string;
  readonly onYes: () => void;
};

type Confirmation = {
  /** Opens the dialog. Later renders do not change the request, so the user confirms the state that they saw. */
  readonly ask: (request: Request) => void;
  /** Render this outside any form. */
  readonly dialog: JSX.Element | undefined;
};

export function useConfirmation(): Confirmation {
  const [request, setRequest] = useState<Request>();
  return {
    ask: setRequest,
    dialog: request && (
      <ConfirmDialog
        title={request.title}
        yes={request.yes}
        isFinal
        onYes={request.onYes}
        onEnd={() => setRequest(undefined)}
      >
        <p>{request.text}</p>
        {request.details}
      </ConfirmDialog>
    ),
  };
}
