/** Writes generated cases as the files of one Compose project. */
import type { Case } from './cases.ts';

export const composeFiles = ['compose.yaml', 'second.yaml', 'third.yaml'] as const;

export interface NamedCase extends Case {
  /** The case's ID, which is also the name of its service. */
  readonly id: string;
}

const image = 'demo/app:1';
const checked = { image, healthcheck: { test: ['CMD', 'true'] } };

/** Returns the contents of the project's files by name. */
export function filesOf(cases: readonly NamedCase[]): Record<string, string> {
  const files: Record<string, string> = { '.env': 'SET=value\nEMPTY=\n' };
  for (const { id, dotEnv = '', envFiles = [] } of cases) {
    files['.env'] += dotEnv.replaceAll('ID', id);
    for (const [i, text] of envFiles.entries()) files[`${id}.${i}.env`] = text.replaceAll('ID', id);
  }
  for (const [i, name] of composeFiles.entries()) files[name] = layerText(cases, i);
  return files;
}

function layerText(cases: readonly NamedCase[], index: number): string {
  const isFirst = index === 0;
  const services = [entry('db', checked), entry('cache', checked)];
  const networks = [entry('dns', {})];
  for (const { id, layers, extended } of cases) {
    const layer = layers[index];
    if (layer === undefined) continue;
    const own = (key: string, value: unknown): string => entry(key, value).replaceAll('ID', id);
    const isExtending = isFirst && extended !== undefined;
    if (isExtending) services.push(own('ID-base', { image, ...extended }));
    services.push(
      own('ID', {
        image,
        ...(isExtending ? { extends: { service: 'ID-base' } } : {}),
        ...layer.service,
      }),
    );
    const ipam = isFirst ? { ipam: { config: [{ subnet: '10.9.0.0/24' }] } } : {};
    networks.push(
      own('front_ID', { ...ipam, ...(layer.networks?.['front_ID'] as object | undefined) }),
    );
  }
  return [
    'name: p',
    'services:',
    ...services,
    'networks:',
    ...networks,
    'volumes: { one: {}, two: {} }\n',
  ].join('\n');
}

function entry(key: string, value: unknown): string {
  return `  ${key}: ${flowText(value)}`;
}

/** Formats a value as one line of YAML, with the unquoted values and tags that the generators marked. */
function flowText(value: unknown): string {
  if (typeof value === 'string') return /^<<<(.*)>>>$/.exec(value)?.[1] ?? JSON.stringify(value);
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(flowText).join(', ')}]`;
  const entries = Object.entries(value);
  const [tag = '', tagged] = entries[0] ?? [];
  if (tag.startsWith('!')) return `${tag} ${flowText(tagged)}`;
  return `{ ${entries.map(([key, item]) => `${key}: ${flowText(item)}`).join(', ')} }`;
}
