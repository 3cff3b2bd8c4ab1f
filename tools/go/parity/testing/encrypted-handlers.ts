/** The TypeScript half of encryption.long.test.ts, with the same handlers as sdks/go/integration/encryption/interop. */
import { event, object, service, workflow } from "@holdfast/sdk";

import { reference } from "./interpreter.ts";

const ANY_VALUE = { "~standard": { version: 1, vendor: "test", validate: (value) => ({ value }) } } as const;

const replied = event("replied");
export const approved = event("approved");

const order = workflow("ts-order", { promises: { approval: ANY_VALUE } }, async (context, card: string) => {
  const { key, invocationId } = context;
  const log = `log/${key}`;
  const results: unknown[] = [
    await context.run("charge", (step) => {
      for (const source of ["writer", "item"]) step.stream(log).write(`${card} ${source}`);
      return `${card} step`;
    }),
  ];
  context.state.set("card", `${card} state`);
  context.stream(log).write(`${card} handler`);
  const awakeable = context.awakeable("reply");
  const request = { card, key, invocationId, awakeable: awakeable.id };
  results.push(await context.call(reference("go-peer", "reply", "exclusive"), key, request, { scope: "eu" }));
  results.push(await awakeable.promise);
  results.push(await context.signal("reply"));
  results.push(await context.waitFor(replied, key));
  await context.call(reference("go-tools", "nothing", "plain"), undefined);
  const sent = await context.send(reference("go-tools", "echo", "plain"), `${card} send`, {
    idempotencyKey: key,
  });
  results.push(await context.attach(sent.invocationId));
  context.stream(log).write("waiting");
  results.push(await context.promise("approval"));
  results.push(await context.waitFor(approved, key));
  results.push(await context.state.get("card"));
  return results.join(", ");
});

const peer = object("ts-peer", {
  reply: (context, { card, key, invocationId, awakeable }) => {
    context.resolveAwakeable(awakeable, `${card} awakeable`);
    context.sendSignal(invocationId, "reply", `${card} signal`);
    context.emit(replied, `${card} event`, { key });
    return `${card} call`;
  },
});

const tools = service("ts-tools", { nothing: () => {}, echo: (_context, text: string) => text });

const vault = object("vault", {
  swap: async (context, next: string) => {
    const previous = await context.state.get("card");
    context.state.set("card", next);
    return previous ?? "";
  },
});

export const services = [order, peer, tools, vault];
