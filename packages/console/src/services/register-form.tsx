/** A form that registers the services at an address, after showing what would change. */
import { fieldValue, Form } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ErrorMessage, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasRole, useSession } from "../session/session.ts";
import { RegistrationChanges } from "./registration-changes.tsx";
import { previewRegistration, type RegistrationPreview } from "./registration-preview.ts";

export function RegisterForm({ onDone }: { readonly onDone: () => void }): JSX.Element | null {
  const [isOpen, setIsOpen] = useState(false);
  const [message, setSaid] = useState("");
  if (!useHasRole("operator")) return null;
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
      <span role="status">{message}</span>
    </div>
  );
}

type RegistrationProps = { readonly onDone: (said: string) => void; readonly onLeave: () => void };

function Registration({ onDone, onLeave }: RegistrationProps): JSX.Element {
  const { admin } = useSession();
  const [preview, setTrial] = useState<RegistrationPreview>();
  const { isBusy, problem, submitting } = useAsyncAction();
  const isRisky = preview !== undefined && preview.objections.length > 0;

  const submit = submitting(async (event) => {
    if (preview === undefined) {
      const release = fieldValue(event, "release").trim();
      setTrial(
        await previewRegistration(admin, {
          url: fieldValue(event, "url"),
          ...(release !== "" && { release }),
        }),
      );
      return;
    }
    const { deployment, created, replaced } = await admin.deployments.register({
      ...preview.request,
      checkCalls: true,
    });
    onDone(
      `${created || replaced ? "Registered" : "Already registered"}: ${deployment?.id ?? preview.request.url}.`,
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
      {preview !== undefined && <RegistrationChanges trial={preview} />}
      <div class="actions">
        <button class={isRisky ? "main final" : "main"} disabled={isBusy}>
          {preview === undefined ? "Preview changes" : isRisky ? "Register anyway" : "Register"}
        </button>
        <button type="button" onClick={onLeave}>
          Cancel
        </button>
        <span role="status">{isBusy && "Contacting the deployment…"}</span>
      </div>
      <ErrorMessage text={problem} />
    </Form>
  );
}
