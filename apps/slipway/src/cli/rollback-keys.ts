import type { EnvironmentOperations, EnvironmentRollbackRequest } from "../operations/environments.ts";
import type { SlipwayViewReader } from "../operations/views.ts";

interface Operations {
  readonly views: SlipwayViewReader;
  readonly environments: EnvironmentOperations;
}

/** Rolls back when the user presses "r" at the server's terminal. If the newest attempt is not live, "y" must follow. */
export class RollbackKeys {
  readonly #operations: Operations;
  readonly #print: (text: string) => void;
  #onYes: (() => Promise<void>) | undefined = undefined;

  constructor(operations: Operations, print: (text: string) => void) {
    this.#operations = operations;
    this.#print = print;
  }

  /** Call this for every key, because any key other than "y" declines the open question. */
  async press(key: string, project: string): Promise<void> {
    const onYes = this.#onYes;
    this.#onYes = undefined;
    if (key === "y") await onYes?.();
    if (key !== "r") return;
    const { views, environments } = this.#operations;
    const { host, environmentId } = await views.place(project);
    const preview = await environments.previewRollback(environmentId);
    const rollBack = async (guard: Omit<EnvironmentRollbackRequest, "actor">): Promise<void> => {
      const { outcome, from, to, automaticDeployments } = await environments.rollBack(environmentId, {
        ...guard,
        actor: "local",
      });
      if (outcome !== "switch") return this.#print(`${to} stays live.`);
      this.#print(`Rolled back ${host} from ${from} to ${to}.`);
      if (automaticDeployments === "active")
        this.#print(`The next commit that deploys will replace ${to}. To prevent that, use "git pause".`);
      const names = preview.outdatedVariables?.join(", ");
      if (names !== undefined)
        this.#print(`${to} has outdated variables: ${names}. To update them, use "env apply".`);
    };
    if (preview.warning === undefined)
      return rollBack(preview.from === undefined ? {} : { from: preview.from });
    this.#print(`${preview.warning} Press y to continue, or another key to keep ${preview.from}.`);
    this.#onYes = () => rollBack({ ifRevision: preview.revision });
  }
}
