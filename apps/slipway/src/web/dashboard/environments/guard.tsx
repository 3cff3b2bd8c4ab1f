/**
 * Guards the actions that change what is live or held. Each action sends the revision of the environment that the user saw,
 * and asks for confirmation if it affects work in flight.
 */
import { Name, Question } from "@holdfast/ui";
import type { ComponentProps, JSX } from "preact";
import { useState } from "preact/hooks";

import type { Guard } from "../../../operations/revision.ts";
import type { EnvironmentView } from "../../../operations/views.ts";
import { warningsOf, type Impact } from "./warnings.ts";

type GuardedQuestionProps = Omit<ComponentProps<typeof Question>, "no" | "onYes"> & {
  readonly no?: string | undefined;
  /** The current state. */
  readonly environment: EnvironmentView;
  /** The revision at which the user began the action. The dialog cannot be confirmed at any other revision. */
  readonly seen: string;
  readonly impact: Impact;
  readonly onYes: (guard: Guard, reason: string | undefined) => void;
};

export function GuardedQuestion(props: GuardedQuestionProps): JSX.Element {
  const { environment, seen, impact, no = "Cancel", isPossible = true, onYes, children, ...question } = props;
  const [opened] = useState(environment);
  const warnings = warningsOf(environment, impact);
  // The revision does not change when a deployment ends without going live, so also compare the work that the dialog names.
  const isOutdated = environment.revision !== seen || warnings.join() !== warningsOf(opened, impact).join();
  return (
    <Question
      {...question}
      no={no}
      isPossible={isPossible && !isOutdated}
      onYes={(reason) => onYes({ ifRevision: seen }, reason)}
    >
      {isOutdated && (
        <p class="notice stop" role="alert">
          The environment has changed since you opened this dialog. Close the dialog and check the
          deployments.
        </p>
      )}
      {children}
      {warnings.map((warning) => (
        <p key={warning} class="notice retry">
          <Name>{warning}</Name>
        </p>
      ))}
    </Question>
  );
}

export type GuardedAction = {
  readonly title: string;
  /** The label of the button that confirms the action. */
  readonly yes: string;
  readonly description: string;
  /** The label of the button that closes the dialog. Default: "Cancel". */
  readonly no?: string;
  readonly impact: Impact;
  /** If true, the action needs confirmation even if nothing is in flight. */
  readonly alwaysAsks?: boolean;
  readonly run: (guard: Guard) => void;
};

type Guarded = {
  /** Runs the action, or opens `dialog` if the action needs confirmation. */
  readonly begin: (action: GuardedAction) => void;
  readonly dialog: JSX.Element | undefined;
};

export function useGuard(environment: EnvironmentView): Guarded {
  const [asked, setAsked] = useState<GuardedAction & { readonly seen: string }>();
  return {
    begin: (action) => {
      if (action.alwaysAsks === true || warningsOf(environment, action.impact).length > 0)
        setAsked({ ...action, seen: environment.revision });
      else action.run({ ifRevision: environment.revision });
    },
    dialog: asked && (
      <GuardedQuestion
        environment={environment}
        seen={asked.seen}
        title={asked.title}
        yes={asked.yes}
        no={asked.no}
        impact={asked.impact}
        onYes={asked.run}
        onEnd={() => setAsked(undefined)}
      >
        <p>{asked.description}</p>
      </GuardedQuestion>
    ),
  };
}
