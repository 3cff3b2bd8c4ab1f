/** A sign-in form that asks for a token. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";

import { fieldValue } from "../components/form-field.ts";
import { Form } from "../components/form.tsx";
import { Icon, type IconName } from "../components/icon.tsx";
import { StatusIcon } from "../components/status-badge.tsx";
import { errorText } from "../text/error-text.ts";

type SignInProps = {
  readonly logo: IconName;
  readonly heading: string;
  readonly label: string;
  /** Explains where to get the token. */
  readonly children: ComponentChildren;
  /** Resolves with true if the server accepts the token. */
  readonly check: (token: string) => Promise<boolean>;
  readonly onToken: (token: string) => void;
};

export function SignIn({ logo, heading, label, children, check, onToken }: SignInProps): JSX.Element {
  const [problem, setProblem] = useState<string>();
  const [isAsking, setIsAsking] = useState(false);

  const submit = async (event: SubmitEvent): Promise<void> => {
    const token = fieldValue(event, "token");
    if (token === "") {
      setProblem("Enter a token.");
      return;
    }
    setIsAsking(true);
    try {
      // An HTTP header cannot contain other characters.
      if (/^[ -~\xA0-\xFF]+$/.test(token) && (await check(token))) onToken(token);
      else setProblem("This token is not valid.");
    } catch (error) {
      setProblem(errorText(error));
    } finally {
      setIsAsking(false);
    }
  };

  return (
    <main class="sign-in">
      <Form class="card" onSubmit={(event) => void submit(event)}>
        <p class="brand">
          <Icon name={logo} />
        </p>
        <h1>{heading}</h1>
        <p class="lead">{children} The token is stored in this browser tab until you close the tab.</p>
        <label for="token">{label}</label>
        <input
          id="token"
          name="token"
          type="password"
          autocomplete="current-password"
          autofocus
          aria-invalid={problem !== undefined}
          aria-describedby="token-problem"
        />
        <p class="problem" id="token-problem" role="alert">
          {problem !== undefined && (
            <>
              <StatusIcon mark="fail" /> {problem}
            </>
          )}
        </p>
        <button class="main" disabled={isAsking}>
          Sign in
        </button>
      </Form>
    </main>
  );
}
