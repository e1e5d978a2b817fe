/** Explains why a host lacks the secrets of an instance, and what an operator can do about it. */
import { alertsOfAll, objectsOf } from '../../health/alerts/alert.ts';
import type { NodeApi } from '../../node-api.ts';
import type { AwaitedSecrets } from './service-answers.ts';

/** Takes the cause from the alerts of the secrets plugin, so that each cause has one alert however many services wait. */
export function awaitedSecrets(
  node: NodeApi,
  { service, host }: { readonly service: string; readonly host: string },
  names: readonly string[],
): AwaitedSecrets {
  const { secrets } = node.envView();
  const planned = node.committedPlan()?.inputs.services.find(({ name }) => name === service);
  const unset = planned?.given?.secrets?.find(
    ({ name, version }) => version === '' && secrets.get(name)?.version === undefined,
  )?.name;
  const alerts = alertsOfAll(node).map(({ alert }) => alert);
  if (unset !== undefined) {
    const alert = alerts.find(({ id }) => id === `secret-unset:${unset}`)?.id ?? null;
    return { names, reason: 'no-value', todo: `run \`trellis secret put ${unset}\``, alert };
  }
  const closed = alerts.find(({ kind }) => kind === 'vault-closed');
  const alert =
    closed ??
    alerts.find(
      (one) => one.kind === 'secret-missing' && objectsOf(one).some(({ name }) => name === host),
    );
  return {
    names,
    reason: closed === undefined ? 'not-received' : 'vault-closed',
    todo: alert?.todo ?? 'run `trellis secret vault`',
    alert: alert?.id ?? null,
  };
}
