import { z } from "zod";

import { ApiError } from "./problem.ts";
import type { Product } from "./product.ts";
import { route, type Route } from "./route.ts";

const newUpload = z.strictObject({
  bytes: z.int().min(1).describe("Size of the packed source."),
  sha256: z
    .string()
    .regex(/^[0-9a-f]{64}$/)
    .describe("Its SHA-256, in hexadecimal digits."),
});

/** Routes for sources that come from other machines. */
export function uploadRoutes(product: Product): readonly Route[] {
  const { uploads } = product;
  return [
    route({
      method: "POST",
      path: "/v1/uploads",
      summary: "Announces a packed source. The answer has the address to which it is sent.",
      role: "deploy",
      body: newUpload,
      status: 201,
      handle: ({ body, origin }) => uploads.create(body, origin),
    }),
    route({
      method: "PUT",
      path: "/v1/uploads/{upload}",
      summary: "Takes a packed source, at the address that was given for it.",
      role: "none",
      query: z.strictObject({ pass: z.string() }),
      body: "bytes",
      handle: async ({ params, query, bytes }) => {
        if (bytes === null) throw new ApiError(400, "invalid", "The body is empty.");
        await product.acceptUpload(params.upload, query.pass, bytes);
        await uploads.arrived(params.upload);
      },
    }),
  ];
}
