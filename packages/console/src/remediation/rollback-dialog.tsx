/**
 * The rollback dialog. It shows which invocations would move to the earlier release and which would not, and asks for
 * confirmation. Afterwards, it offers to undo the rollback.
 */
import { HoldfastClientError, type RollBack } from "@holdfast/client";
import {
  rollbackSourceRelease,
  countNoun,
  rollbackPlanWarnings,
  describeRollbackFailures,
  describeRollback,
  escapeLine,
  countUnknownVerdicts,
} from "@holdfast/protocol";
import {
  Badge,
  errorText,
  formValue,
  Form,
  Icon,
  SafeText,
  REASON_KEY,
  ReasonField,
  formatCount,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { BULK_RESTART_ACTION_SPEC } from "../components/bulk-actions.ts";
import { IncompatibleGroupList } from "../components/incompatible-group-list.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useBulkAction } from "../jobs/use-bulk-action.tsx";
import { ResumeServiceButton } from "../limits/resume-button.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

export type RollbackTarget = { readonly service: string; readonly to?: string | undefined };

type Props = {
  readonly requested: RollbackTarget;
  readonly onRequest: (requested: RollbackTarget) => void;
  readonly onChange: () => void;
  readonly onEnd: () => void;
};

export function RollbackDialog({
  requested: { service, to },
  onRequest,
  onChange,
  onEnd,
}: Props): JSX.Element {
  const { admin } = useSession();
  const [unchecked, setUnchecked] = useState(false);
  const [done, setDone] = useState<{ readonly rollBack: RollBack; readonly because: string }>();
  const { isBusy, problem, submitting } = useAsyncAction();
  const { plan, error, refreshIfOutdated } = usePlan({ service, to }, unchecked);
  if (done !== undefined) return <Done {...done} onRequest={onRequest} onChange={onChange} onEnd={onEnd} />;
  const isBreaking = plan !== undefined && plan.breaks.length > 0;
  const rollBack = submitting(async (event) => {
    if (plan === undefined) return;
    const because = formValue(event, REASON_KEY);
    const confirmed = {
      to: plan.releases?.to.id ?? plan.to.id,
      from: rollbackSourceRelease(plan),
      breaking: isBreaking,
      unchecked,
    };
    try {
      setDone({ rollBack: await admin.services.rollBack(service, { ...confirmed, because }), because });
    } catch (failure) {
      refreshIfOutdated(failure);
      throw failure;
    }
    onChange();
  });
  return (
    <Form onSubmit={rollBack}>
      <h2 id="way-out">Roll back {service}?</h2>
      <div aria-live="polite">
        {plan === undefined ? (
          error === undefined && <p>Checking in-flight invocations…</p>
        ) : (
          <RollbackSummary rollBack={plan} />
        )}
        {plan !== undefined && plan.failed.count > 0 && (
          <p>
            <bdi>{escapeLine(describeRollbackFailures(plan) ?? "")}</bdi>
            <br />
            You can restart failed invocations after the rollback.
          </p>
        )}
      </div>
      {plan !== undefined && (unchecked || countUnknownVerdicts(plan) > 0) && (
        <label class="choice">
          <input type="checkbox" checked={unchecked} onChange={() => setUnchecked(!unchecked)} /> Also move
          invocations whose compatibility is unknown. They may fail, repeat a step, or continue with different
          values
        </label>
      )}
      <ReasonField isRequired />
      <ErrorAlert text={error === undefined ? problem : errorText(error)} />
      <div class="actions">
        <button
          class={isBreaking ? "main final" : "main"}
          disabled={isBusy || plan === undefined || error !== undefined}
        >
          {isBreaking ? "Roll back anyway" : "Roll back"}
        </button>
        <button type="button" onClick={onEnd}>
          Cancel
        </button>
      </div>
    </Form>
  );
}

type PlanState = {
  /** Undefined until the first plan arrives, and while an outdated plan is being replaced. */
  readonly plan: RollBack | undefined;
  readonly error: unknown;
  readonly refreshIfOutdated: (failure: unknown) => void;
};

function usePlan({ service, to }: RollbackTarget, unchecked: boolean): PlanState {
  const { admin } = useSession();
  const [outdated, setOutdated] = useState<RollBack>();
  const { value, error, refetch } = useFetch(
    () => admin.services.rollBack(service, { dryRun: true, unchecked, ...(to !== undefined && { to }) }),
    [service, to, String(unchecked)],
  );
  const refreshIfOutdated = (failure: unknown): void => {
    // After any other error, the rollback may have succeeded, and only the same plan is safe to retry.
    if (!(failure instanceof HoldfastClientError) || failure.code !== "deployment-contended") return;
    setOutdated(value);
    refetch();
  };
  return { plan: value === outdated ? undefined : value, error, refreshIfOutdated };
}

function RollbackSummary({ rollBack }: { readonly rollBack: RollBack }): JSX.Element {
  const { releases, services, to, going, staying } = rollBack;
  const stay = staying.reduce((sum, { count }) => sum + count, 0);
  const warnings = rollbackPlanWarnings(rollBack);
  return (
    <>
      <p class="switch">
        {services[0]?.wasBack !== true && (
          <>
            <SafeText>{releases?.from.name ?? services[0]?.from ?? ""}</SafeText> <Icon name="arrow" />{" "}
            <span class="unseen">to</span>
          </>
        )}
        <b>
          <SafeText>{releases?.to.name ?? to.id}</SafeText>
        </b>
        {going.count > 0 && (
          <Badge mark="done" word={countNoun(going.count, "invocation moves", "invocations move")} />
        )}
        {stay > 0 && <Badge mark="warn" word={countNoun(stay, "stays", "stay")} />}
      </p>
      <ul class="effects">
        {describeRollback(rollBack, Date.now()).map((sentence) => (
          <li key={sentence}>
            <SafeText>{sentence}</SafeText>
          </li>
        ))}
      </ul>
      {staying.length > 0 && <IncompatibleGroupList groups={staying} />}
      {warnings.length > 0 && (
        <div class="notice retry">
          {warnings.map((warning) => (
            <p key={warning}>
              <SafeText>{warning}</SafeText>
            </p>
          ))}
        </div>
      )}
    </>
  );
}

type DoneProps = Omit<Props, "requested"> & { readonly rollBack: RollBack; readonly because: string };

function Done({ rollBack, because, onRequest, onChange, onEnd }: DoneProps): JSX.Element {
  const { services, failed, undo } = rollBack;
  const [pauses, setPauses] = useState(rollBack.pauses);
  return (
    <>
      {/* Focus the heading, because the button that had the focus is gone. */}
      <h2 id="way-out" tabIndex={-1} ref={focus}>
        Rolled back {services.map(({ service }) => service).join(", ")}
      </h2>
      <RollbackSummary rollBack={{ ...rollBack, pauses }} />
      {failed.count > 0 && <Failed rollBack={rollBack} because={because} />}
      <div class="actions">
        {pauses.map((rule) => (
          <ResumeServiceButton
            key={rule.pattern}
            rule={rule}
            onDone={() => {
              setPauses((last) => last.filter((each) => each !== rule));
              onChange();
            }}
          />
        ))}
        {undo.map((each) => (
          <button
            key={each.to}
            onClick={() => onRequest({ service: each.service, to: each.release ?? each.to })}
          >
            {undo.length === 1 ? "Undo…" : `Undo for ${each.service}…`}
          </button>
        ))}
        <button onClick={onEnd}>Close</button>
      </div>
    </>
  );
}

function focus(element: HTMLElement | null): void {
  element?.focus();
}

function Failed({ rollBack, because }: Pick<DoneProps, "rollBack" | "because">): JSX.Element {
  const { ids, count } = rollBack.failed;
  const bulk = useBulkAction(() => {}, because);
  return (
    <>
      <p>
        <SafeText>{describeRollbackFailures(rollBack) ?? ""}</SafeText>
        {count > ids.length && " After these have been restarted, repeat the rollback to restart the rest."}
      </p>
      <div class="actions">
        <button disabled={bulk.isBusy} onClick={() => bulk.begin(BULK_RESTART_ACTION_SPEC, { ids }, true)}>
          Restart {formatCount(ids.length)} from failed step…
        </button>
      </div>
      {bulk.view}
    </>
  );
}
