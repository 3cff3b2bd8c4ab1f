import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";

import type { Certificates, CertificateState } from "../../model/interfaces/certificates.ts";
import type { Clock } from "../../model/interfaces/clock.ts";
import { readCertificates, stateOf } from "./certificate-files.ts";
import { certificateState, type OrderFailure, type ServedCertificate } from "./certificate-state.ts";
import { findForHost, type Certificate } from "./certificate.ts";

/** How often the folders are looked at, ms. */
const LOOK_MS = 10_000;
const DAY_MS = 86_400_000;
/** A certificate is renewed when it has less than this left, ms. */
const RENEWAL_MS = 30 * DAY_MS;
/** Wait after an order that failed, ms. Each further one doubles it. Authorities allow about five an hour. */
const RETRY_MS = 3_600_000;
const PRIVATE_FILE = 0o600;
const PRIVATE_FOLDER = 0o700;

export interface KeeperOptions {
  readonly clock: Clock;
  /** The users' certificates. They are never renewed here. */
  readonly userFolder: string | undefined;
  /** Those that were ordered, and when orders failed. */
  readonly ownFolder: string;
  /** Orders a certificate for a host name: with its private key, as PEM. Undefined: none are ordered. */
  readonly order: ((host: string) => Promise<string>) | undefined;
  /** Host names that visitors use. */
  readonly hosts: () => readonly string[];
  readonly onCertificates: (all: readonly Certificate[]) => void;
  readonly onWarning: (message: string) => void;
}

/** By host name. */
type Failures = Readonly<Record<string, OrderFailure>>;

/**
 * Keeps a certificate for every host name: those in the users' folder, which is read again when it changes, and those that it orders.
 * Its files are all that it knows. An order that a crash interrupts is made again.
 */
export class CertificateKeeper implements Certificates {
  readonly #options: KeeperOptions;
  readonly #closing = new AbortController();
  #state = "";
  /** What is served, by host name. */
  #served: ReadonlyMap<string, ServedCertificate> = new Map();
  /** When the first of them expires, ms since the epoch. */
  #firstEnd = 0;
  /** Why files of the user's are not used, by host name. */
  #fileProblems: ReadonlyMap<string, string> = new Map();
  /** What the listener knows of each host name. */
  #told: ReadonlyMap<string, string> = new Map();
  #listener: (hosts: readonly string[]) => void = () => undefined;

  constructor(options: KeeperOptions) {
    this.#options = options;
    mkdirSync(options.ownFolder, { recursive: true, mode: PRIVATE_FOLDER });
  }

  /** Looks until it is closed. */
  async run(): Promise<void> {
    const { clock, onWarning } = this.#options;
    const { signal } = this.#closing;
    while (!signal.aborted) {
      try {
        this.read();
        await this.#orderNext();
        if (!signal.aborted) this.#tellChanges();
      } catch (error) {
        onWarning(`The certificates could not be looked at: ${reasonOf(error)}`);
      }
      await clock.sleep(LOOK_MS, signal).catch(() => undefined);
    }
  }

  close(): void {
    this.#closing.abort();
  }

  stateOf(host: string): CertificateState {
    return this.#stateOf(host, this.#failures(), this.#options.hosts().includes(host));
  }

  retry(host: string): void {
    const { [host]: failure, ...others } = this.#failures();
    if (failure !== undefined) this.#writeFailures({ ...others, [host]: { ...failure, retryAt: 0 } });
  }

  onChange(listener: (hosts: readonly string[]) => void): void {
    this.#listener = listener;
  }

  /** Reads the folders if they have changed, or if something in them has expired. */
  read(): void {
    const { clock, userFolder, ownFolder, onCertificates, onWarning } = this.#options;
    const folders = userFolder === undefined ? [ownFolder] : [ownFolder, userFolder];
    const state = folders.map(stateOf).join("\n");
    const now = clock.now();
    if (state === this.#state && now < this.#firstEnd) return;
    this.#state = state;
    const { certificates: users, problems } =
      userFolder === undefined ? { certificates: [], problems: [] } : readCertificates(userFolder, now);
    for (const { message } of problems) onWarning(message);
    this.#fileProblems = new Map(
      problems.flatMap(({ hosts, message }) => hosts.map((host) => [host, message])),
    );
    const userHosts = new Map(users.map((each) => [each.host, each]));
    const own = readCertificates(ownFolder, now).certificates.filter(
      ({ host }) => findForHost(userHosts, host) === undefined,
    );
    this.#served = new Map(
      [...own, ...users].map((each) => [each.host, factsOf(each, userHosts.has(each.host))]),
    );
    this.#firstEnd = Math.min(...[...this.#served.values()].map(({ validUntil }) => validUntil));
    onCertificates([...own, ...users]);
  }

  /** Orders one certificate, if one is due. */
  async #orderNext(): Promise<void> {
    const { clock, hosts, order, ownFolder, onWarning } = this.#options;
    if (order === undefined) return;
    const failures = this.#failures();
    const isDue = (host: string): boolean =>
      isPublic(host) && this.#needsOne(host) && (failures[host]?.retryAt ?? 0) <= clock.now();
    const host = hosts().find(isDue);
    if (host === undefined) return;
    try {
      this.#write(join(ownFolder, `${host}.pem`), await order(host));
      const { [host]: _, ...others } = this.#failures();
      this.#writeFailures(others);
      this.read();
    } catch (error) {
      const before = this.#failures(); // Somebody may have changed it since the order began.
      const count = (before[host]?.count ?? 0) + 1;
      const wait = Math.min(RETRY_MS * 2 ** (count - 1), DAY_MS);
      const reason = reasonOf(error);
      this.#writeFailures({ ...before, [host]: { count, retryAt: clock.now() + wait, reason } });
      onWarning(`No certificate for ${host}: ${reason} It is tried again in ${wait / RETRY_MS} h.`);
    }
  }

  #needsOne(host: string): boolean {
    const served = findForHost(this.#served, host);
    if (served === undefined) return true;
    return !served.isUsers && served.validUntil - this.#options.clock.now() < RENEWAL_MS;
  }

  #stateOf(host: string, failures: Failures, isInUse: boolean): CertificateState {
    const { clock, order } = this.#options;
    return certificateState({
      served: findForHost(this.#served, host),
      failure: failures[host],
      fileProblem: findForHost(this.#fileProblems, host),
      isPublic: isPublic(host),
      isOrdering: order !== undefined,
      isInUse,
      now: clock.now(),
    });
  }

  #tellChanges(): void {
    const failures = this.#failures();
    const states = new Map(
      this.#options.hosts().map((host) => [host, JSON.stringify(this.#stateOf(host, failures, true))]),
    );
    const before = this.#told;
    this.#told = states;
    // Who has just added a host name has been told of it.
    const changed = [...states].filter(([host, state]) => (before.get(host) ?? state) !== state);
    if (changed.length > 0) this.#listener(changed.map(([host]) => host));
  }

  get #failureFile(): string {
    return join(this.#options.ownFolder, "failures.json");
  }

  #failures(): Failures {
    try {
      return JSON.parse(readFileSync(this.#failureFile, "utf8")) as Failures;
    } catch {
      return {}; // None has failed yet.
    }
  }

  #writeFailures(failures: Failures): void {
    this.#write(this.#failureFile, JSON.stringify(failures));
  }

  #write(path: string, text: string): void {
    writeFileSync(`${path}.new`, text, { mode: PRIVATE_FILE });
    renameSync(`${path}.new`, path);
  }
}

function factsOf({ certificate }: Certificate, isUsers: boolean): ServedCertificate {
  const { issuer, validToDate } = new X509Certificate(certificate);
  const [, name = "unknown"] = /^O=(.+)$/m.exec(issuer) ?? /^CN=(.+)$/m.exec(issuer) ?? [];
  return { issuer: name, validUntil: validToDate.getTime(), isUsers };
}

/** Whether an authority could ask the host name. */
function isPublic(host: string): boolean {
  return (
    host.includes(".") && !/(^|\.)(localhost|local|internal|test|invalid)$/.test(host) && isIP(host) === 0
  );
}

function reasonOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  return /[.!?]$/.test(text) ? text : `${text}.`;
}
