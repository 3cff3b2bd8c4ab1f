import type { Secrets } from "../../model/interfaces/secrets.ts";
import type { DeedView } from "../../operations/audit.ts";
import type { Deletions } from "../../operations/deletions.ts";
import type { BegunDeployment, Deployments } from "../../operations/deployments.ts";
import type { Domains } from "../../operations/domains.ts";
import type { Environments } from "../../operations/environments.ts";
import type { Events } from "../../operations/events.ts";
import type { Logs } from "../../operations/logs.ts";
import type { MachineView } from "../../operations/machine.ts";
import type { Tokens } from "../../operations/tokens.ts";
import type { UploadRequests } from "../../operations/upload-requests.ts";
import type { Variables } from "../../operations/variables.ts";
import type { Views } from "../../operations/views.ts";
import type { FolderDeployment, RunningDeployment } from "../../platform/platform.ts";

/** What the API offers: the operations, and what only the running Slipway can do. `Platform` is one. */
export interface Product {
  readonly views: Views;
  readonly events: Events;
  readonly deployments: Deployments;
  readonly environments: Environments;
  readonly deletions: Deletions;
  readonly variables: Variables;
  readonly domains: Domains;
  readonly logs: Logs;
  readonly tokens: Tokens;
  readonly secrets: Secrets;
  readonly uploads: UploadRequests;
  /** Takes a packed source. Throws if the pass is not one for this upload. */
  acceptUpload(upload: string, pass: string, content: AsyncIterable<Uint8Array>): Promise<void>;
  deeds(page: { readonly before?: number; readonly limit?: number }): Promise<readonly DeedView[]>;
  urlOf(host: string): string;
  machine(): Promise<MachineView>;
  /** Records a deployment of a folder of this machine. `resume` carries it out. */
  deploy(wanted: FolderDeployment): Promise<BegunDeployment>;
  /** Brings the source of a deployment, and goes on with it. */
  resume(deployment: BegunDeployment): Promise<RunningDeployment>;
}
