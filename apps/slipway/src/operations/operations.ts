import type { Presence } from "../database/presence.ts";
import type { Secrets } from "../model/interfaces/secrets.ts";
import { listDeeds, type DeedView } from "./audit.ts";
import { Canaries } from "./canaries.ts";
import { Commands } from "./commands.ts";
import type { Core } from "./core.ts";
import { Deletions } from "./deletions.ts";
import { Deployments, type BegunDeployment } from "./deployments.ts";
import { Domains } from "./domains.ts";
import { Environments } from "./environments.ts";
import { Events } from "./events.ts";
import { readInventory, type Inventory } from "./inventory.ts";
import { Logs } from "./logs.ts";
import { Tokens } from "./tokens.ts";
import { UploadRequests } from "./upload-requests.ts";
import { Variables } from "./variables.ts";
import { Views } from "./views.ts";

/** All user-facing actions and queries. The CLI, the API and the dashboard use only this class. */
export class Operations {
  /** The database's availability. All operations wait while the database is unavailable. */
  readonly presence: Presence;
  readonly views: Views;
  readonly events: Events;
  readonly deployments: Deployments;
  readonly environments: Environments;
  readonly canaries: Canaries;
  readonly commands: Commands;
  readonly deletions: Deletions;
  readonly variables: Variables;
  readonly domains: Domains;
  readonly logs: Logs;
  readonly tokens: Tokens;
  readonly secrets: Secrets;
  readonly uploads: UploadRequests;
  readonly inventory: () => Promise<Inventory>;
  /** Returns audit log entries, newest first. */
  readonly deeds: (page: Parameters<typeof listDeeds>[1]) => Promise<readonly DeedView[]>;

  /** `logs` has one subdirectory per deployment. */
  constructor(core: Core, logs: string, onDeployment?: (deployment: BegunDeployment) => void) {
    this.presence = core.database.presence;
    this.views = new Views(core);
    this.events = new Events(core);
    this.deployments = new Deployments(core, onDeployment);
    this.environments = new Environments(core);
    this.canaries = new Canaries(core);
    this.commands = new Commands(core);
    this.deletions = new Deletions(core);
    this.variables = new Variables(core);
    this.domains = new Domains(core);
    const regions = core.regions.map(({ name }) => name);
    this.logs = new Logs(logs, regions, core.clock);
    this.tokens = new Tokens(core);
    this.secrets = core.secrets;
    this.uploads = new UploadRequests(core);
    this.inventory = () => readInventory(core);
    this.deeds = (page) => listDeeds(core, page);
  }
}
