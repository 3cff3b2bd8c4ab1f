/**
 * The repair, rollback and pause buttons, for use on any page. Their dialog belongs to the app frame instead of the button. A button
 * disappears once the problem is resolved, but the dialog must stay open to show the result.
 */
import { Dialog, SafeText } from "@holdfast/ui";
import { createContext, type ComponentChildren, type JSX } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";

import { PauseServiceForm } from "../limits/pause-form.tsx";
import { RepairDialog, type RepairTarget } from "../repair/repair-dialog.tsx";
import { useHasMinRole } from "../session/session.ts";
import { RollbackDialog, type RollbackTarget } from "./rollback-dialog.tsx";

/** The target to pause, such as "billing", "billing/charge" or "cart/ada/*". */
type PauseTarget = { readonly handler: string };
type DialogRequest =
  | { readonly rollBack: RollbackTarget }
  | { readonly pause: PauseTarget }
  | { readonly repair: RepairTarget };

const DialogContext = createContext<(requested: DialogRequest) => void>(() => {});

type ProviderProps = { readonly onChange: () => void; readonly children: ComponentChildren };

export function RemediationDialogProvider({ onChange, children }: ProviderProps): JSX.Element {
  const [requested, setRequested] = useState<DialogRequest>();
  const onEnd = (): void => setRequested(undefined);
  useEffect(() => {
    if (requested === undefined) return undefined;
    // Close the dialog when the user follows one of its links.
    addEventListener("hashchange", onEnd);
    return () => removeEventListener("hashchange", onEnd);
  }, [requested]);
  return (
    <DialogContext.Provider value={setRequested}>
      {children}
      {requested !== undefined && "repair" in requested && (
        <RepairDialog {...requested.repair} onClose={onEnd} />
      )}
      {requested !== undefined && !("repair" in requested) && (
        <Dialog key={JSON.stringify(requested)} class="way-out" aria-labelledby="way-out" onClose={onEnd}>
          {"pause" in requested ? (
            <>
              <h2 id="way-out">
                Pause <SafeText>{requested.pause.handler}</SafeText>?
              </h2>
              <PauseServiceForm
                service={requested.pause.handler}
                onCancel={onEnd}
                onDone={() => {
                  onChange();
                  onEnd();
                }}
              />
            </>
          ) : (
            <RollbackDialog
              requested={requested.rollBack}
              onRequest={(rollBack) => setRequested({ rollBack })}
              onChange={onChange}
              onEnd={onEnd}
            />
          )}
        </Dialog>
      )}
    </DialogContext.Provider>
  );
}

type ButtonProps = { readonly children: ComponentChildren };
type StyleProps = { readonly isMain?: boolean };

export function RepairButton({
  children,
  isMain = false,
  ...repair
}: RepairTarget & ButtonProps & StyleProps): JSX.Element {
  return (
    <DialogButton requested={{ repair }} isMain={isMain}>
      {children}
    </DialogButton>
  );
}

export function RollbackButton({ children, ...rollBack }: RollbackTarget & ButtonProps): JSX.Element {
  return <DialogButton requested={{ rollBack }}>{children}</DialogButton>;
}

export function PauseServiceButton({ children, ...pause }: PauseTarget & ButtonProps): JSX.Element {
  return <DialogButton requested={{ pause }}>{children}</DialogButton>;
}

function DialogButton({
  requested,
  isMain = false,
  children,
}: { readonly requested: DialogRequest } & ButtonProps & StyleProps): JSX.Element | null {
  const openDialog = useContext(DialogContext);
  return useHasMinRole("operator") ? (
    <button class={isMain ? "main" : undefined} onClick={() => openDialog(requested)}>
      {children}
    </button>
  ) : null;
}
