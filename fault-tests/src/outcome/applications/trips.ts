/** A trip has one seat and one ticket. The airline identifies the seat by a random UUID, and never books a used UUID again. */
import { type Context, handler, service } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../provider.ts";
import type { Scenario } from "../scenario.ts";
import {
  type Application,
  expectOnce,
  providerSteps,
  RECOMMENDED,
  stepOptions,
  tags,
} from "./application.ts";

export function trips(scenario: Scenario): Application {
  const travelers = new Provider(scenario, "trips", "register-traveler");
  const seats = new Provider(scenario, "trips", "hold-seat");
  const tickets = new Provider(scenario, "trips", "issue-ticket");
  const providers = [travelers, seats, tickets];
  const { book, bookWithUndo } = providerSteps(scenario);
  const subjects = scenario.subjects("trip", 3);
  const hasUndos = scenario.has("trips.undos", 0.7);

  const definition = service("trips", RECOMMENDED, {
    book: handler({ tags }, async (ctx: Context, trip: Item) => {
      // This step stays in effect, so a restart cannot start from the input.
      await book(ctx, travelers, trip);
      const id = ctx.uuid();
      await ctx.run<string>(seats.step, ({ signal }) => seats.book({ signal, idempotencyKey: id }, trip), {
        ...stepOptions(scenario, seats),
        ...(hasUndos && { undo: (_, undo) => seats.reverse(undo, id) }),
      });
      await (hasUndos ? bookWithUndo : book)(ctx, tickets, trip);
    }),
  });

  return {
    providers,
    stepsWithUuids: [seats.step],
    definitions: () => [definition],
    traffic: (client) =>
      scenario.spread(subjects, (subject) => {
        for (const { step, rejectedOnce } of [seats, tickets])
          if (scenario.has(`${subject}.${step}.rejected`, 0.3)) rejectedOnce.add(subject);
        return client.send(definition.book, { subject });
      }),
    audit: () => subjects.flatMap((subject) => providers.flatMap((each) => [...expectOnce(each, subject)])),
  };
}
