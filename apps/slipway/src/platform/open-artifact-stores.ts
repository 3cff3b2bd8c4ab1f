import { join } from "node:path";

import { HoldfastError, openBucket, type S3Options } from "@holdfast/server";

import { errorSummary } from "../model/error-messages.ts";
import type { BlobStore } from "../model/interfaces/blobs.ts";
import type { UploadStore } from "../model/interfaces/object-store.ts";
import type { SecretCipher } from "../model/interfaces/secret-cipher.ts";
import { BlobTreeStore } from "../storage/blob-tree-store.ts";
import { BucketBlobStore, BucketUploadStore, type BucketLocation } from "../storage/bucket-blob-store.ts";
import { loadS3KeyPrefixes, hasUsedBucket } from "../storage/bucket-prefixes.ts";
import { FolderBlobStore } from "../storage/folder-blob-store.ts";
import { FolderObjectStore } from "../storage/folder-upload-store.ts";
import { UsageError, type BucketConfig, type Config } from "./config.ts";

/**
 * Retry settings for the bucket, about four seconds in total. Longer outages are retried by the workflows, where users can
 * see the wait.
 */
const TIMEOUTS = { attemptsMax: 5, firstRetryMs: 250, responseMsMax: 15_000 };

type StoreConfig = Pick<Config, "dataDirectory" | "store" | "environment">;

export interface ArtifactStores {
  readonly blobs: BlobStore;
  readonly store: BlobTreeStore;
  readonly objects: UploadStore;
  /** Receives the uploads that are sent directly to Slipway. */
  readonly ownUploads: FolderObjectStore;
  /** True if some blobs may be in a bucket that an earlier run used. */
  readonly isPartial: boolean;
  /** Aborts all requests to the bucket. */
  readonly closeStore: () => void;
}

/** Opens the stores without waiting for the bucket, because live deployments do not need it. */
export async function openArtifactStores(
  config: StoreConfig,
  secrets: SecretCipher,
  onWarning: (message: string) => void,
): Promise<ArtifactStores> {
  const directory = join(config.dataDirectory, "store");
  const closing = new AbortController();
  const closeStore = (): void => closing.abort();
  const { blobs, place } = await openBlobStore(config, { signal: closing.signal, onWarning });
  const store = await BlobTreeStore.open(directory, blobs);
  const ownUploads = new FolderObjectStore(join(config.dataDirectory, "uploads"), secrets, Date.now);
  const stores = { blobs, store, ownUploads, closeStore, isPartial: hasUsedBucket(directory) };
  if (place === undefined) return { ...stores, objects: ownUploads };
  store.deleteUnheld().catch((error: unknown) => {
    if (!closing.signal.aborted)
      onWarning(`${errorSummary(error)} Live versions keep running. New deployments wait for the store.`);
  });
  return { ...stores, objects: new BucketUploadStore(place, ownUploads, Date.now) };
}

/**
 * Opens the blob store. The caller must hold the data directory's lock. Throws `UsageError` if the bucket settings are
 * incomplete.
 */
export async function openBlobStore(
  { dataDirectory, store, environment }: StoreConfig,
  { signal, onWarning }: { readonly signal?: AbortSignal; readonly onWarning?: (text: string) => void } = {},
): Promise<{ readonly blobs: BlobStore; readonly place?: BucketLocation }> {
  const directory = join(dataDirectory, "store");
  const folder = await FolderBlobStore.open(directory);
  if (store === undefined) return { blobs: folder };
  const { address } = store;
  const opened = createBucketClient(store, environment, signal);
  const { own, inherited, isNew } = await loadS3KeyPrefixes(directory);
  if (isNew && inherited.length > 0) {
    onWarning?.(
      `This data directory is a copy. It writes under the new prefix ${own} in ${address}, and treats ${inherited.join(", ")} as read-only.`,
    );
  }
  const prefixOf = (name: string): string => `${opened.prefix}${name}/`;
  const location = { bucket: opened.bucket, own: prefixOf(own), inherited: inherited.map(prefixOf) };
  return { blobs: new BucketBlobStore(location, folder), place: location };
}

/** Creates the bucket client without sending a request. Throws `UsageError` if the settings are incomplete. */
export function createBucketClient(
  { address, ...input }: BucketConfig,
  environment: Config["environment"],
  signal?: AbortSignal,
  { subject, retries }: { readonly subject: string; readonly retries: S3Options } = {
    subject: "--store",
    retries: TIMEOUTS,
  },
): ReturnType<typeof openBucket> {
  try {
    return openBucket(address, { ...input, ...retries, environment, ...(signal && { signal }) });
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    throw new UsageError(`${subject}: ${error.message.replace(/\.$/, "")}.\n${error.hint}`);
  }
}
