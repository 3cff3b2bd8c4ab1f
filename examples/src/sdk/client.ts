// A program that calls handlers over HTTP.

import { connect } from "@holdfast/client";

import { cart } from "./definitions.ts";

export async function fillCart(url: string): Promise<readonly string[]> {
  const client = connect({ url });
  await client.call(cart.add, "ada", "socks", { idempotencyKey: "request-17" });
  const handle = await client.send(cart.add, "ada", "lamp");
  await handle.attach();
  return client.call(cart.items, "ada");
}
