/**
 * The rollback and pause buttons, for use on any page. Their dialog belongs to the app frame instead of the button. A button
 * disappears once the problem is resolved, but the dialog must stay open to show the result.
 */
import { Dialog, Name } from "@holdfast/ui";
import { createContext, type ComponentChildren, type JSX } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";

import { useMay } from "../frame/session.ts";
import { PauseForm } from "../limits/pause-form.tsx";
import { RollBackDialog, type RollBackAsked } from "./roll-back-dialog.tsx";

/** The target to pause, such as "billing", "billing/charge" or "cart/ada/*". */
type PauseAsked = { readonly handler: string };
type Asked = { readonly rollBack: RollBackAsked } | { readonly pause: PauseAsked };

const Ask = createContext<(asked: Asked) => void>(() => {});

type WaysOutProps = { readonly onChange: () => void; readonly children: ComponentChildren };

export function WaysOut({ onChange, children }: WaysOutProps): JSX.Element {
  const [asked, setAsked] = useState<Asked>();
  const onEnd = (): void => setAsked(undefined);
  useEffect(() => {
    if (asked === undefined) return undefined;
    // Close the dialog when the user follows one of its links.
    addEventListener("hashchange", onEnd);
    return () => removeEventListener("hashchange", onEnd);
  }, [asked]);
  return (
    <Ask.Provider value={setAsked}>
      {children}
      {asked !== undefined && (
        <Dialog key={JSON.stringify(asked)} class="way-out" aria-labelledby="way-out" onClose={onEnd}>
          {"pause" in asked ? (
            <>
              <h2 id="way-out">
                Pause <Name>{asked.pause.handler}</Name>?
              </h2>
              <PauseForm
                service={asked.pause.handler}
                onLeave={onEnd}
                onDone={() => {
                  onChange();
                  onEnd();
                }}
              />
            </>
          ) : (
            <RollBackDialog
              asked={asked.rollBack}
              onAsk={(rollBack) => setAsked({ rollBack })}
              onChange={onChange}
              onEnd={onEnd}
            />
          )}
        </Dialog>
      )}
    </Ask.Provider>
  );
}

type ButtonProps = { readonly children: ComponentChildren };

export function RollBackButton({ children, ...rollBack }: RollBackAsked & ButtonProps): JSX.Element {
  return <AskButton asked={{ rollBack }}>{children}</AskButton>;
}

export function PauseButton({ children, ...pause }: PauseAsked & ButtonProps): JSX.Element {
  return <AskButton asked={{ pause }}>{children}</AskButton>;
}

function AskButton({ asked, children }: { readonly asked: Asked } & ButtonProps): JSX.Element | null {
  const ask = useContext(Ask);
  return useMay("operator") ? <button onClick={() => ask(asked)}>{children}</button> : null;
}
