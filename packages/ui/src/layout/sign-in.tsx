/** A sign-in form that asks for a token. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";

import { fieldOf } from "../components/form-field.ts";
import { StateMark } from "../components/state-mark.tsx";
import { errorText } from "../text/error-text.ts";

type SignInProps = {
  readonly heading: string;
  readonly label: string;
  /** Explains where to get the token. */
  readonly children: ComponentChildren;
  /** Resolves with true if the server accepts the token. */
  readonly check: (token: string) => Promise<boolean>;
  readonly onToken: (token: string) => void;
};

export function SignIn({ heading, label, children, check, onToken }: SignInProps): JSX.Element {
  const [problem, setProblem] = useState<string>();
  const [isAsking, setIsAsking] = useState(false);

  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const token = fieldOf(event, "token");
    if (token === "") {
      setProblem("Enter a token.");
      return;
    }
    setIsAsking(true);
    try {
      if (await check(token)) onToken(token);
      else setProblem("This token is not valid.");
    } catch (error) {
      setProblem(errorText(error));
    } finally {
      setIsAsking(false);
    }
  };

  return (
    <main class="sign-in">
      <form onSubmit={(event) => void submit(event)}>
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
              <StateMark mark="fail" tone="stop" /> {problem}
            </>
          )}
        </p>
        <button class="main" disabled={isAsking}>
          Sign in
        </button>
      </form>
    </main>
  );
}
