/** An environment's custom domains and their certificates. */
import { EmptyState, errorText, fieldOf, Form, Name, Question, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { CertificateState } from "../../../model/interfaces/certificates.ts";
import type { DomainView } from "../../../operations/domains.ts";
import type { PlaceName } from "../../api/client.ts";
import { ForRole } from "../frame/role.tsx";
import { useAnswer, useDeed, type ActionOptions } from "../frame/session.ts";
import { Doing, isBusy } from "../parts/doing.tsx";
import { HostLink } from "../parts/host-link.tsx";
import { sendFrom } from "../parts/send-from.ts";
import { At, Since } from "../parts/times.tsx";

type DomainsProps = { readonly project: string; readonly environment: string };

export function Domains({ project, environment }: DomainsProps): JSX.Element {
  const place = { project, environment };
  const { value: domains, error } = useAnswer(`domains ${project} ${environment}`, (api) =>
    api.domains(place),
  );
  const { deed, perform } = useDeed(`domains ${project} ${environment}`);
  const [asked, setAsked] = useState<DomainView>();
  const add = (event: SubmitEvent): void => {
    const form = event.target as HTMLFormElement;
    const host = fieldOf(event, "host");
    perform(`Adding ${host}`, (api) => sendFrom(form, api.addDomain(place, host)), listed(place, host));
  };
  const remove = ({ host, createdAt }: DomainView): void =>
    perform(
      `Removing ${host}`,
      (api) => api.removeDomain(place, host, { ifCreatedAt: createdAt }),
      listed(place, host, false),
    );
  return (
    <>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      <ul class="lines settings">
        {domains?.map((domain) => (
          <Row
            key={domain.host}
            domain={domain}
            isOff={isBusy(deed)}
            onRemove={() => setAsked(domain)}
            onOrder={() =>
              perform(`Ordering a certificate for ${domain.host}`, (api) =>
                api.addDomain(place, domain.host, { ifCreatedAt: domain.createdAt }),
              )
            }
          />
        ))}
      </ul>
      {domains?.length === 0 && <NoDomains />}
      <ForRole needs="deploy">
        <Form class="card setting" onSubmit={add}>
          <label>
            Domain name
            <HostInput />
          </label>
          <button class="main" disabled={isBusy(deed)}>
            Add domain
          </button>
          <p class="soft">
            The domain's DNS record must point to this server.
            {domains?.some(({ certificate }) => certificate === undefined) === true &&
              " HTTPS is disabled. To enable it, start Slipway with --tls-port."}
          </p>
        </Form>
      </ForRole>
      <Doing deed={deed} />
      {asked !== undefined && (
        <Question
          title={`Remove ${asked.host}?`}
          yes="Remove"
          no="Cancel"
          onYes={() => remove(asked)}
          onEnd={() => setAsked(undefined)}
        >
          <p>Requests to this domain will no longer reach the application.</p>
        </Question>
      )}
    </>
  );
}

type RowProps = {
  readonly domain: DomainView;
  readonly isOff: boolean;
  readonly onRemove: () => void;
  /** Retries ordering a certificate. */
  readonly onOrder: () => void;
};

function Row({ domain, isOff, onRemove, onOrder }: RowProps): JSX.Element {
  const { host, createdAt, certificate } = domain;
  return (
    <li>
      <HostLink host={host} />
      <span>{certificate !== undefined && <Certificate certificate={certificate} />}</span>
      <small>
        added <At time={createdAt} />
      </small>
      <ForRole needs="deploy">
        <button disabled={isOff} aria-label={`Remove ${host}`} onClick={onRemove}>
          Remove…
        </button>
      </ForRole>
      {certificate?.problem !== undefined && (
        <div class="trouble">
          <p>
            <Name>{certificate.problem}</Name> {certificate.hint}
          </p>
          {certificate.retryAt !== undefined && (
            <p>
              Retrying in <Since time={certificate.retryAt} />.{" "}
              <ForRole needs="deploy">
                <button
                  disabled={isOff}
                  aria-label={`Retry now: order a certificate for ${host}`}
                  onClick={onOrder}
                >
                  Retry now
                </button>
              </ForRole>
            </p>
          )}
        </div>
      )}
    </li>
  );
}

function Certificate({ certificate }: { readonly certificate: CertificateState }): JSX.Element {
  const { issuer, validUntil, problem } = certificate;
  if (issuer !== undefined && validUntil !== undefined) {
    return (
      <>
        <StateMark {...(problem === undefined ? SAFE : EXPIRES)} /> Certificate issued by{" "}
        <Name>{issuer}</Name>, valid until <At time={validUntil} />
      </>
    );
  }
  return problem === undefined ? (
    <>
      <StateMark mark="run" /> Ordering a certificate
    </>
  ) : (
    <>
      <StateMark mark="fail" /> No certificate: HTTPS is unavailable
    </>
  );
}

const SAFE = { mark: "done" } as const;
const EXPIRES = { mark: "retry" } as const;

function NoDomains(): JSX.Element {
  return (
    <EmptyState icon="globe" title="No custom domains">
      Add a domain below, and point its DNS record to this server.
    </EmptyState>
  );
}

/** Returns the options for an action that adds or removes a domain. */
function listed(place: PlaceName, host: string, isListed = true): ActionOptions {
  return {
    check: async (api) =>
      (await api.domains(place)).some((domain) => domain.host === host.toLowerCase()) === isListed,
  };
}

function HostInput(): JSX.Element {
  return (
    <input
      name="host"
      required
      placeholder="shop.example.com"
      autocomplete="off"
      autocapitalize="off"
      spellcheck={false}
      dir="ltr"
    />
  );
}
