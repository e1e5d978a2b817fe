/** Exports the settings of a service that have no Compose field, for its `x-trellis`. */
import { referencesOf } from '../../file/templates.ts';
import { isEmpty } from '../../kinds/group.ts';
import { objectInFile } from '../../kinds/object.ts';
import type { Service } from '../../objects.ts';
import { passedFields } from '../extension.ts';
import type { DesiredFields } from '../reading.ts';
import { escapeDollars } from './data.ts';

/** For the fields that Compose can express in part, whether it has a field for one of their entries. */
const isInCompose: Readonly<Record<string, (key: string, value: unknown) => boolean>> = {
  env: (_name, text) => !needsTemplate(String(text)),
  placement: (key) => key === 'where',
  resources: (key) => key !== 'disk',
  secrets: (_index, mount) => (mount as DesiredFields)['onChange'] === undefined,
  update: (key, value) =>
    key === 'maxUnavailable'
      ? typeof value === 'number' || value === '100%'
      : ['order', 'onFailure', 'watch'].includes(key),
};

/** Whether a variable's value cannot be written under `environment`. */
export function needsTemplate(text: string): boolean {
  const isPlain = referencesOf([text]).every(({ kind }) => kind === 'braces' || kind === 'secret');
  return !isPlain || text.includes('{{braces}}secret.');
}

export function extensionOf(service: Service): DesiredFields {
  const { perRole, perHost = { min: 0, max: 0 } } = service.count;
  const isReplicas = perRole?.min === perRole?.max && perHost.min === 0 && !service.scale;
  const isGlobal = perRole === undefined && perHost.min === 1 && perHost.max === 1;
  const omitted = [
    ...((perRole === undefined ? isGlobal : isReplicas) ? ['count'] : []),
    ...(service.health?.kind === 'exec' ? ['health'] : []),
  ];
  const fields = [...passedFields, 'allow', 'run', 'timeZone'];
  const entries = Object.entries(objectInFile('service', withNumberedHealthPort(service)))
    .filter(([field]) => fields.includes(field) && !omitted.includes(field))
    .map(([field, value]) => [field, withoutComposeParts(field, value)] as const)
    .filter(([, value]) => !isEmpty(value));
  return withEscapedDollars(Object.fromEntries(entries));
}

/** The ports of a Compose service are named after their numbers. */
function withNumberedHealthPort(service: Service): Service {
  const { health, ports } = service;
  const port = ports.find(({ name }) => name === health?.port);
  if (health === undefined || port === undefined) return service;
  return { ...service, health: { ...health, port: `p${port.container}` } };
}

function withoutComposeParts(field: string, value: unknown): unknown {
  const isKnown = isInCompose[field];
  if (isKnown === undefined) return value;
  const rest = Object.entries(value as object).filter(([key, one]) => !isKnown(key, one));
  return Array.isArray(value) ? rest.map(([, one]): unknown => one) : Object.fromEntries(rest);
}

export function withEscapedDollars(fields: DesiredFields): DesiredFields {
  return JSON.parse(JSON.stringify(fields), (_key, value: unknown) =>
    typeof value === 'string' ? escapeDollars(value) : value,
  ) as DesiredFields;
}
