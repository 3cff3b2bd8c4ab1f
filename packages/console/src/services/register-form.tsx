/** A form that registers the services at an address, after showing what would change. */
import { formValue, Form, TextInput } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";
import { RegistrationChangesView } from "./registration-changes.tsx";
import { previewRegistration, type RegistrationPreview } from "./registration-preview.ts";

export function RegisterDeploymentForm({ onDone }: { readonly onDone: () => void }): JSX.Element | null {
  const [isOpen, setIsOpen] = useState(false);
  const [message, setMessage] = useState("");
  if (!useHasMinRole("operator")) return null;
  if (isOpen) {
    const close = (text: string): void => {
      setMessage(text);
      setIsOpen(false);
      onDone();
    };
    return <Registration onDone={close} onCancel={() => setIsOpen(false)} />;
  }
  return (
    <div class="filters">
      <button onClick={() => setIsOpen(true)}>Register a deployment…</button>
      <span role="status">{message}</span>
    </div>
  );
}

type RegistrationProps = { readonly onDone: (message: string) => void; readonly onCancel: () => void };

function Registration({ onDone, onCancel }: RegistrationProps): JSX.Element {
  const { admin } = useSession();
  const [preview, setPreview] = useState<RegistrationPreview>();
  const { isBusy, problem, submitting } = useAsyncAction();
  const isRisky = preview !== undefined && preview.blockers.length > 0;

  const submit = submitting(async (event) => {
    if (preview === undefined) {
      const release = formValue(event, "release").trim();
      setPreview(
        await previewRegistration(admin, {
          url: formValue(event, "url"),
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
        <TextInput
          name="url"
          required
          placeholder="http://shop-v43:9080"
          onInput={() => setPreview(undefined)}
        />
      </label>
      <label>
        Release name (optional)
        <TextInput name="release" placeholder="v43" onInput={() => setPreview(undefined)} />
      </label>
      {preview !== undefined && <RegistrationChangesView preview={preview} />}
      <div class="actions">
        <button class={isRisky ? "main final" : "main"} disabled={isBusy}>
          {preview === undefined ? "Preview changes" : isRisky ? "Register anyway" : "Register"}
        </button>
        <button type="button" onClick={onCancel}>
          Cancel
        </button>
        <span role="status">{isBusy && "Contacting the deployment…"}</span>
      </div>
      <ErrorAlert text={problem} />
    </Form>
  );
}
