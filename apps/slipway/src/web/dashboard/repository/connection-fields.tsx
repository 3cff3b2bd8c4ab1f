/** The form fields of a repository's connection, and the request that they describe. */
import { formValue, TextInput, VERBATIM_TEXTAREA_PROPS } from "@holdfast/ui";
import type { JSX } from "preact";
import { useId, useState } from "preact/hooks";

import {
  GIT_PREVIEW_MODES,
  type GitConnectionView,
  type GitConnectRequest,
  type GitLink,
} from "../../../model/git-connection.ts";
import { GIT_PROVIDERS, type GitProvider } from "../../../model/interfaces/git-host.ts";
import { useQuery } from "../session/session.ts";

export const GIT_PROVIDER_LABELS: Readonly<Record<GitProvider, string>> = {
  github: "GitHub",
  gitlab: "GitLab",
  gitea: "Gitea",
};

export const PREVIEW_MODE_LABELS: Readonly<Record<GitLink["previews"], string>> = {
  off: "No previews",
  isolated: "Only in isolated build Jobs",
  unisolated: "Allow unisolated builds",
};

const PREVIEW_MODE_HINTS: Readonly<Record<GitLink["previews"], string>> = {
  off: "Only the production branch deploys.",
  isolated: "A pull request's build cannot read Slipway's files and secrets.",
  unisolated:
    "Without build Jobs, a pull request builds on Slipway's machine. Anyone who can push a branch can then run code there, and read every project's secrets and the access token.",
};

type ConnectionFieldsProps = { readonly current: GitConnectionView | undefined };

export function ConnectionFields({ current }: ConnectionFieldsProps): JSX.Element {
  const [url, setUrl] = useState(current?.url ?? "");
  const isNewRepository = url.trim() !== current?.url;
  return (
    <>
      <ConnectionField
        label="Repository URL"
        name="url"
        required
        placeholder="https://github.com/acme/shop"
        value={url}
        onInput={({ currentTarget }) => setUrl(currentTarget.value)}
      />
      {isNewRepository && <ProviderField />}
      <AccessTokenField isRequired={false} />
      <ConnectionField
        label="Production branch"
        name="branch"
        required={current !== undefined}
        defaultValue={current?.branch ?? ""}
        placeholder={current === undefined ? "The default branch" : ""}
        hint="The newest commit of a newly selected branch deploys to production immediately."
      />
      {current === undefined && <VariablesField />}
      <PreviewChoice current={current?.previews} />
      <details open={current?.folder !== undefined || (current?.watch.length ?? 0) > 0}>
        <summary>Monorepo and addresses</summary>
        <ConnectionField
          label="Folder"
          name="folder"
          defaultValue={current?.folder ?? ""}
          placeholder={current === undefined ? "The root, or the folder of earlier pushes" : "The root"}
        />
        <label class="field">
          Watched paths, one per line
          <textarea
            name="watch"
            rows={2}
            spellcheck={false}
            autocapitalize="off"
            defaultValue={current?.watch.join("\n") ?? ""}
            placeholder="The whole repository"
          />
        </label>
        {isNewRepository && (
          <ConnectionField label="API URL" name="apiUrl" placeholder="The provider's standard address" />
        )}
        <ConnectionField
          label="Slipway URL"
          name="slipwayUrl"
          hint="Optional. Sets Slipway's address in the webhook and in the links of commit statuses."
        />
      </details>
    </>
  );
}

/** Omits the settings that the user did not edit, so that the request cannot undo another user's change to them. */
export function readConnectionFields(
  event: SubmitEvent,
  current: GitConnectionView | undefined,
): GitConnectRequest {
  const value = (name: string): string => formValue(event, name);
  const url = value("url");
  const provider = GIT_PROVIDERS.find((each) => each === value("provider"));
  const previews = GIT_PREVIEW_MODES.find((each) => each === value("previews"));
  const watch = value("watch")
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "");
  return {
    url,
    ...(provider !== undefined && { provider }),
    ...(value("apiUrl") !== "" && { apiUrl: value("apiUrl") }),
    ...(value("token") !== "" && { token: value("token") }),
    ...(value("slipwayUrl") !== "" && { slipwayUrl: value("slipwayUrl") }),
    ...(value("branch") !== (current?.branch ?? "") && { branch: value("branch") }),
    ...(value("folder") !== (current?.folder ?? "") && { folder: value("folder") }),
    ...(watch.join("\n") !== (current?.watch.join("\n") ?? "") && { watch }),
    ...(previews !== undefined && previews !== current?.previews && { previews }),
    ...(value("variables") !== "" && { variables: value("variables") }),
  };
}

type FieldProps = JSX.IntrinsicElements["input"] & { readonly label: string; readonly hint?: string };

export function ConnectionField({ label, hint, ...input }: FieldProps): JSX.Element {
  const hintId = useId();
  return (
    <>
      <label class="field">
        {label}
        <TextInput autocapitalize="off" dir="ltr" aria-describedby={hintId} {...input} />
      </label>
      <small id={hintId}>{hint}</small>
    </>
  );
}

export function AccessTokenField({ isRequired }: { readonly isRequired: boolean }): JSX.Element {
  return (
    <ConnectionField
      label="Access token"
      name="token"
      type="password"
      // Browsers ignore "off" for passwords, and could fill in the saved Slipway token, which would then reach the provider.
      autocomplete="new-password"
      required={isRequired}
      hint={`It must allow reading code and pull requests, and writing commit statuses. All projects of a repository share one token.${isRequired ? "" : " To use the stored one, leave this empty."}`}
    />
  );
}

function ProviderField(): JSX.Element {
  return (
    <label class="field">
      Provider
      <select name="provider">
        <option value="">Detect github.com or gitlab.com</option>
        {GIT_PROVIDERS.map((provider) => (
          <option key={provider} value={provider}>
            {GIT_PROVIDER_LABELS[provider]}
          </option>
        ))}
      </select>
    </label>
  );
}

function VariablesField(): JSX.Element {
  const hintId = useId();
  return (
    <>
      <label class="field">
        Variables
        <textarea
          name="variables"
          rows={2}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          dir="ltr"
          aria-describedby={hintId}
          {...VERBATIM_TEXTAREA_PROPS}
        />
      </label>
      <small id={hintId}>
        Optional. Paste a .env file. Its variables become secrets of production before the first commit
        deploys, and replace those with the same names.
      </small>
    </>
  );
}

/** Appears once the server's builds are known. Until then, a request leaves the choice to the server. */
function PreviewChoice({
  current,
}: {
  readonly current: GitLink["previews"] | undefined;
}): JSX.Element | null {
  const { value: machine } = useQuery("machine", (api) => api.machine());
  if (machine === undefined) return null;
  const initial = current ?? (machine.hasBuildJobs ? "isolated" : "off");
  const isUnavailable = (mode: GitLink["previews"]): boolean => mode === "isolated" && !machine.hasBuildJobs;
  return (
    <fieldset>
      <legend>Previews of pull requests (never from forks)</legend>
      {GIT_PREVIEW_MODES.map((mode) => (
        <label key={mode}>
          <input
            type="radio"
            name="previews"
            value={mode}
            defaultChecked={mode === initial}
            disabled={isUnavailable(mode)}
          />
          <span>
            {PREVIEW_MODE_LABELS[mode]}{" "}
            <small>{isUnavailable(mode) ? "This server has no build Jobs." : PREVIEW_MODE_HINTS[mode]}</small>
          </span>
        </label>
      ))}
    </fieldset>
  );
}
