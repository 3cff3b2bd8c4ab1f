/** Clients that follow docs/operations/backup.md: after a restore, they repeat the requests that were accepted since the backup. */
import { type Scenario, SECOND } from "../scenario.ts";

type Request = { readonly subject: string; readonly send: () => Promise<unknown> };

export class Customers {
  readonly #scenario: Scenario;
  readonly #accepted: Array<Request & { readonly at: number }> = [];

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
  }

  /** `send` must identify its request by an idempotency key, a workflow key or an event ID. */
  async request(subject: string, send: Request["send"]): Promise<void> {
    this.#scenario.trace(`${subject} is accepted`, await send());
    this.#accepted.push({ subject, send, at: this.#scenario.now });
  }

  async repeatRequestsSince(backupAt: number): Promise<void> {
    const lost = new Map(
      this.#accepted.filter(({ at }) => at >= backupAt).map((each) => [each.subject, each.send]),
    );
    await Promise.all(
      [...lost].map(([subject, send]) =>
        this.#scenario
          .sleepUpTo(`${subject}.repetition`, 20 * SECOND)
          .then(() => this.request(subject, send)),
      ),
    );
  }
}
