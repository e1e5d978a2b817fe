/**
 * Exports the desired state of one service as editable YAML. `desired/apply` later compares the edited text with this
 * original.
 */
import { callApi } from '../data/api.ts';
import { store } from '../data/store.ts';
import { yamlText, type Plain } from '../add/yaml-text.ts';

interface Exported {
  readonly services?: Readonly<Record<string, Plain>>;
}

/** An empty desired-state file. */
export const emptyFile = 'apiVersion: trellis/v1\n';

/** Returns the service's desired state as YAML, or null if the service does not exist. */
export async function exportService(name: string, signal?: AbortSignal): Promise<string | null> {
  const source = store.services.row(name)?.source ?? '';
  const asked = { format: 'json', ...(source === '' ? {} : { source }) } as const;
  const { services = {} } = (await callApi('desired/export', asked, { signal })) as Exported;
  const service = Object.hasOwn(services, name) ? services[name] : undefined;
  if (service === undefined) return null;
  return yamlText({ apiVersion: 'trellis/v1', services: { [name]: service } });
}
