/** A form that registers the services at an address, after showing what would change. */
import { fieldOf, Form } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { useMay, useSession } from "../frame/session.ts";
import { Problem, useWork } from "../parts/use-work.tsx";
import { Changes } from "./changes.tsx";
import { tryRegistration, type Trial } from "./trial.ts";

export function RegisterForm({ onDone }: { readonly onDone: () => void }): JSX.Element | null {
  const [isOpen, setIsOpen] = useState(false);
  const [said, setSaid] = useState("");
  if (!useMay("operator")) return null;
  if (isOpen) {
    const close = (text: string): void => {
      setSaid(text);
      setIsOpen(false);
      onDone();
    };
    return <Registration onDone={close} onLeave={() => setIsOpen(false)} />;
  }
  return (
    <div class="filters">
      <button onClick={() => setIsOpen(true)}>Register a deployment…</button>
      <span role="status">{said}</span>
    </div>
  );
}

type RegistrationProps = { readonly onDone: (said: string) => void; readonly onLeave: () => void };

function Registration({ onDone, onLeave }: RegistrationProps): JSX.Element {
  const { admin } = useSession();
  const [trial, setTrial] = useState<Trial>();
  const { isBusy, problem, submitting } = useWork();
  const isRisky = trial !== undefined && trial.objections.length > 0;

  const submit = submitting(async (event) => {
    if (trial === undefined) {
      const release = fieldOf(event, "release").trim();
      setTrial(
        await tryRegistration(admin, { url: fieldOf(event, "url"), ...(release !== "" && { release }) }),
      );
      return;
    }
    const { deployment, created, replaced } = await admin.deployments.register({
      ...trial.request,
      checkCalls: true,
    });
    onDone(
      `${created || replaced ? "Registered" : "Already registered"}: ${deployment?.id ?? trial.request.url}.`,
    );
  });
  return (
    <Form class="panel" aria-label="Register a deployment" onSubmit={submit}>
      <label>
        Deployment URL
        <input
          name="url"
          required
          placeholder="http://shop-v43:9080"
          spellcheck={false}
          autocomplete="off"
          onInput={() => setTrial(undefined)}
        />
      </label>
      <label>
        Release name (optional)
        <input
          name="release"
          placeholder="v43"
          spellcheck={false}
          autocomplete="off"
          onInput={() => setTrial(undefined)}
        />
      </label>
      {trial !== undefined && <Changes trial={trial} />}
      <div class="actions">
        <button class={isRisky ? "main final" : "main"} disabled={isBusy}>
          {trial === undefined ? "Preview changes" : isRisky ? "Register anyway" : "Register"}
        </button>
        <button type="button" onClick={onLeave}>
          Cancel
        </button>
        <span role="status">{isBusy && "Contacting the deployment…"}</span>
      </div>
      <Problem text={problem} />
    </Form>
  );
}
