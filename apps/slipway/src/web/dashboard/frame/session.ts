/** What all parts of the page share: the connection to Slipway, its last answers, and what is being done. */
import { defineSession } from "@holdfast/ui";
import { useEffect, useReducer, useRef } from "preact/hooks";

import type { DeploymentView } from "../../../operations/views.ts";
import type { SlipwayClient } from "../../api/client.ts";
import type { Answer, Answers, Change } from "./answers.ts";
import type { Deed, Deeds } from "./deeds.ts";
import type { Live } from "./live.ts";

export type Session = {
  readonly api: SlipwayClient;
  readonly answers: Answers;
  readonly deeds: Deeds;
  readonly live: Live;
  readonly hasToken: boolean;
  /** Forgets the token, and asks for one. */
  readonly end: () => void;
};

export const { SessionProvider, useSession, storedToken, storeToken } =
  defineSession<Session>("slipway.token");

/**
 * @param key What is asked. The same key is the same answer, on every page.
 * @param concerns Which changes make it old. Default: all.
 */
export function useAnswer<Value>(
  key: string,
  ask: (api: SlipwayClient) => Promise<Value>,
  concerns: (change: Change) => boolean = () => true,
): Answer<Value> {
  const { api, answers } = useSession();
  const renew = useRenewal();
  const question = useRef({ ask, concerns });
  question.current = { ask, concerns };
  useEffect(
    () =>
      answers.watch(
        key,
        {
          ask: () => question.current.ask(api),
          concerns: (change) => question.current.concerns(change),
        },
        renew,
      ),
    [answers, key],
  );
  return answers.get(key) as Answer<Value>;
}

/** The newest deployments of an environment. */
export function useDeployments(project: string, environment: string): Answer<readonly DeploymentView[]> {
  return useAnswer(`deployments ${project} ${environment}`, (api) =>
    api.deployments({ project, environment }),
  );
}

type Doing = {
  readonly deed: Deed | undefined;
  /** `then` follows if it went well. */
  readonly perform: (
    words: string,
    work: (api: SlipwayClient) => Promise<unknown>,
    then?: () => void,
  ) => void;
};

/** What is done with one thing, such as a deployment. */
export function useDeed(target: string): Doing {
  const { api, answers, deeds } = useSession();
  const renew = useRenewal();
  useEffect(() => deeds.listen(renew), [deeds]);
  const perform: Doing["perform"] = (words, work, then) => {
    const whole = async (): Promise<void> => {
      await work(api);
      then?.();
      // It is under way until the page shows what has come of it.
      await answers.changed();
    };
    void deeds.perform(target, words, whole);
  };
  return { deed: deeds.get(target), perform };
}

function useRenewal(): () => void {
  const [, renew] = useReducer<number, void>((count) => count + 1, 0);
  return () => renew();
}
