import { z } from "zod";

import { ApiError } from "./problem-details.ts";
import { type ApiBackend, type ApiRoute, apiRoute } from "./route.ts";
import { requireSourceBuilds } from "./token-scope-checks.ts";

const newUpload = z.strictObject({
  bytes: z.int().min(1).describe("The size of the source archive in bytes."),
  sha256: z
    .string()
    .regex(/^[0-9a-f]{64}$/)
    .describe("The SHA-256 digest of the archive, in hexadecimal."),
});

/**
 * An object store's event notification. The schema is lenient, because stores add their own fields and first send a test
 * event that has no records.
 */
const storeEvent = z.looseObject({
  Records: z
    .array(z.object({ eventName: z.string(), s3: z.object({ object: z.object({ key: z.string() }) }) }))
    .exactOptional()
    .describe("S3 event records. Only `eventName` and `s3.object.key` are read."),
});
/** Some stores URL-encode the key. Upload ids contain no characters that need encoding. */
const UPLOAD_KEY = /(?:\/|%2f)uploads(?:\/|%2f)([\w-]+)$/i;

/** Routes for sources that are uploaded from other machines. */
export function uploadRoutes(product: ApiBackend): readonly ApiRoute[] {
  const { uploads } = product;
  // The response does not wait for the source to be fetched. If fetching fails, the workflow polls for the source itself.
  const checkUpload = (upload: string): void => void uploads.arrived(upload).catch(() => undefined);
  return [
    apiRoute("POST", "/v1/uploads", {
      summary: "Creates an upload for a source archive. The response contains the upload URL.",
      role: "deploy",
      scope: "none",
      body: newUpload,
      status: 201,
      handle: (request) => {
        requireSourceBuilds(request);
        return uploads.create(request.body, request.origin, request);
      },
    }),
    apiRoute("PUT", "/v1/uploads/{upload}", {
      summary: "Receives a source archive at its upload URL.",
      role: "none",
      scope: "none",
      query: z.strictObject({ pass: z.string() }),
      body: "bytes",
      handle: async ({ params, query, bytes }) => {
        if (bytes === null) throw new ApiError(400, "invalid", "The request body is empty.");
        await product.acceptUpload(params.upload, query.pass, bytes);
        await uploads.arrived(params.upload);
      },
    }),
    apiRoute("POST", "/v1/uploads/{upload}/address", {
      summary: "Returns a new upload URL. Use it if the bucket no longer accepts the original URL.",
      role: "deploy",
      scope: "upload",
      handle: ({ params, origin }) => uploads.renew(params.upload, origin),
    }),
    apiRoute("POST", "/v1/uploads/{upload}/complete", {
      summary: "Reports that an upload to a bucket is complete, so that Slipway checks for it immediately.",
      role: "deploy",
      scope: "upload",
      handle: async ({ params }) => {
        await uploads.require(params.upload);
        checkUpload(params.upload);
      },
    }),
    apiRoute("POST", "/v1/store/events", {
      summary:
        "Receives bucket event notifications. Slipway checks the bucket for the uploads that they name, and ignores all other fields.",
      role: "read",
      scope: "server",
      body: storeEvent,
      handle: ({ body }) => {
        for (const { eventName, s3 } of body.Records ?? []) {
          const upload = UPLOAD_KEY.exec(s3.object.key)?.[1];
          if (upload !== undefined && eventName.includes("ObjectCreated")) checkUpload(upload);
        }
        return Promise.resolve();
      },
    }),
  ];
}
