import type { DbAvailability } from "../database/availability.ts";
import type { Secrets } from "../model/interfaces/secrets.ts";
import { type AuditEntryView, type AuditQuery, listAuditEntries } from "./audit.ts";
import { Canaries } from "./canaries.ts";
import { ProjectDeletions } from "./deletions.ts";
import type { OperationDeps } from "./dependencies.ts";
import { Deployments, type StartedDeployment } from "./deployments.ts";
import { Domains } from "./domains.ts";
import { Environments } from "./environments.ts";
import { EventLog } from "./events.ts";
import { Logs } from "./logs.ts";
import { OneOffCommands } from "./one-off-commands.ts";
import { readResourceCounts, type ResourceCounts } from "./resource-counts.ts";
import { Tokens } from "./tokens.ts";
import { UploadRequests } from "./upload-requests.ts";
import { Variables } from "./variables.ts";
import { Views } from "./views.ts";

/** All user-facing actions and queries. The CLI, the API and the dashboard use only this class. */
export class Operations {
  /** The database's availability. All operations wait while the database is unavailable. */
  readonly presence: DbAvailability;
  readonly views: Views;
  readonly events: EventLog;
  readonly deployments: Deployments;
  readonly environments: Environments;
  readonly canaries: Canaries;
  readonly commands: OneOffCommands;
  readonly deletions: ProjectDeletions;
  readonly variables: Variables;
  readonly domains: Domains;
  readonly logs: Logs;
  readonly tokens: Tokens;
  readonly secrets: Secrets;
  readonly uploads: UploadRequests;
  readonly inventory: () => Promise<ResourceCounts>;
  /** Returns audit log entries, newest first. */
  readonly auditEntries: (page: AuditQuery) => Promise<readonly AuditEntryView[]>;

  /** `logs` has one subdirectory per deployment. */
  constructor(deps: OperationDeps, logs: string, onDeployment?: (deployment: StartedDeployment) => void) {
    this.presence = deps.database.presence;
    this.views = new Views(deps);
    this.events = new EventLog(deps);
    this.deployments = new Deployments(deps, onDeployment);
    this.environments = new Environments(deps);
    this.canaries = new Canaries(deps);
    this.commands = new OneOffCommands(deps);
    this.deletions = new ProjectDeletions(deps);
    this.variables = new Variables(deps);
    this.domains = new Domains(deps);
    const regions = deps.regions.map(({ name }) => name);
    this.logs = new Logs(logs, regions, deps.clock);
    this.tokens = new Tokens(deps);
    this.secrets = deps.secrets;
    this.uploads = new UploadRequests(deps);
    this.inventory = () => readResourceCounts(deps);
    this.auditEntries = (page) => listAuditEntries(deps, page);
  }
}
