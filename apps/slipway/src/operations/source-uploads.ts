import { findDbRow, insertRow } from "../database/queries.ts";
import type { DeploymentSource } from "../model/deployment-source.ts";
import type { BlobInfo } from "../model/interfaces/blobs.ts";
import type { ProjectScope } from "../model/token-scope.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";
import { newId } from "./deploy-destinations.ts";
import { DeploymentOperations } from "./deployments.ts";

/** The time allowed for an upload. A deployment waits the same amount of time for its upload. */
const UPLOAD_MS = 3_600_000;

export interface UploadGrant {
  readonly upload: string;
  /** The URL to which the client uploads the source archive with PUT. */
  readonly url: string;
  readonly expiresAt: number;
}

/**
 * The client that owns an upload. An upload has no project until it is deployed, so a project-scoped token can use only the
 * uploads that it created.
 */
export interface UploadOwner {
  readonly tokenId?: string;
  readonly scope?: ProjectScope;
}

/** Manages sources uploaded from other machines. A deployment may be created before, during or after its upload. */
export class SourceUploadOperations {
  readonly #deps: OperationDeps;

  constructor(deps: OperationDeps) {
    this.#deps = deps;
  }

  /** Creates an upload for a source archive and returns its URL. `api` is the address at which the client reaches Slipway. */
  async create(
    { bytes, sha256 }: BlobInfo,
    api: string,
    { tokenId }: UploadOwner = {},
  ): Promise<UploadGrant> {
    const { database, clock, objects } = this.#deps;
    const upload = newId("upload");
    const createdAt = clock.now();
    const expiresAt = createdAt + UPLOAD_MS;
    const row = { id: upload, bytes, sha256, tokenId: tokenId ?? null, createdAt, expiresAt };
    const url = await objects.addressFor(upload, { bytes, expiresAt, api });
    await database.change((change) => insertRow(change, "upload", row));
    return { upload, url, expiresAt };
  }

  /**
   * Returns a new URL for the same upload, with the same expiry. This is needed because a signed bucket URL becomes invalid
   * when the signing credentials expire.
   */
  async renew(upload: string, api: string): Promise<UploadGrant> {
    const { bytes, expiresAt } = await this.require(upload);
    if (expiresAt <= this.#deps.clock.now()) throw new RefusedError("conflict", "This upload has expired.");
    return { upload, url: await this.#deps.objects.addressFor(upload, { bytes, expiresAt, api }), expiresAt };
  }

  /**
   * Handles a notice that an upload is complete. The notice only triggers a check, because it may be early, late, duplicated
   * or wrong.
   */
  async arrived(upload: string): Promise<void> {
    const rows = await this.#deps.database.read
      .selectFrom("deployment")
      .select(["id", "source"])
      .where("status", "=", "awaiting_upload")
      .execute();
    const deployments = new DeploymentOperations(this.#deps);
    for (const { id, source } of rows) {
      const requested = JSON.parse(source) as DeploymentSource;
      if (requested.kind === "upload" && requested.upload === upload) await deployments.bringSource(id);
    }
  }

  async require(
    upload: string,
    { tokenId, scope }: UploadOwner = {},
  ): Promise<{ readonly bytes: number; readonly expiresAt: number }> {
    const { database } = this.#deps;
    const row = await findDbRow(database.read, "upload", upload, ["bytes", "expiresAt", "tokenId"]);
    if (row === undefined || (scope !== undefined && row.tokenId !== tokenId))
      throw new RefusedError("not_found", `There is no upload ${upload}.`);
    return row;
  }
}
