/**
 * Removes settings that hosts on older releases do not support: some limits, writable files and update policies. Those
 * releases ignored them, so they stay ignored until the environment's feature level is raised.
 */
import { containerSettings } from '../../crdt/containers/container-settings.ts';
import { writtenFiles } from '../../crdt/compose/written-files.ts';
import { serviceKind } from '../../crdt/kinds/service.ts';
import { boundariesLevel, firstLevel } from '../../crdt/levels.ts';
import type { Desired } from './file-input.ts';

const levels = {
  cpuSet: containerSettings.cpuSet.level,
  healthStartInterval: serviceKind.fields.healthStartIntervalMs?.level ?? firstLevel,
  internal: containerSettings.internal.level,
  keeps: containerSettings.keeps.level,
  memoryReservation: serviceKind.fields.memoryReservationBytes?.level ?? firstLevel,
  pidsMax: containerSettings.pidsMax.level,
  platform: containerSettings.platform.level,
  restartWith: containerSettings.restartWith.level,
  update: serviceKind.fields.update?.level ?? firstLevel,
} as const;
const siteFieldsLevel = 9;
const limits = Object.keys(levels) as readonly (keyof typeof levels)[];

/**
 * Removes the settings above the environment's feature level. `level` is undefined if the daemon is from an older
 * release.
 */
export function withoutNewLimits(
  text: string,
  level: number = firstLevel,
): { readonly text: string; readonly notes: readonly string[] } {
  const later = limits.filter((name) => levels[name] > level);
  const desired = JSON.parse(text) as Desired;
  const services = Object.entries(desired.services ?? {});
  const left = services.flatMap(([name, service]) =>
    later.flatMap((limit) => {
      if (service[limit] === undefined) return [];
      const files = [...writtenFiles(service).keys()].join(', ');
      if (limit !== 'keeps') return [`${limit} of ${name}`];
      return files === '' ? [] : [`writes to ${files} in ${name}`];
    }),
  );
  const ofSites = level < siteFieldsLevel ? removeSiteFields(desired) : [];
  const ofPaths = level < boundariesLevel ? removeIgnoreDomainRules(desired) : [];
  left.push(...ofSites, ...ofPaths);
  if (left.length === 0) return { text, notes: [] };
  const used = later.filter((name) => services.some(([, service]) => service[name] !== undefined));
  const needed = Math.max(
    ...used.map((name) => levels[name]),
    ofSites.length > 0 ? siteFieldsLevel : 0,
    ofPaths.length > 0 ? boundariesLevel : 0,
  );
  for (const [, service] of services)
    for (const name of used) Reflect.deleteProperty(service, name);
  return {
    text: JSON.stringify(desired, null, 1),
    notes: [
      `ignored until all hosts are upgraded and you run \`trellis env set level ${needed}\`: ${left.join(', ')}`,
    ],
  };
}

function removeIgnoreDomainRules(desired: object): readonly string[] {
  const { sites = {} } = desired as { sites?: Record<string, Record<string, unknown> | null> };
  return Object.entries(sites).flatMap(([name, site]) => {
    if (site?.['ignoreDomainRules'] === undefined) return [];
    Reflect.deleteProperty(site, 'ignoreDomainRules');
    return `ignoreDomainRules of ${name}`;
  });
}

/** Keeps a `pathMatch` without which '/admin.php' would reach the same service past the rules of '/admin'. */
function removeSiteFields(desired: object): readonly string[] {
  const { sites = {} } = desired as { sites?: Record<string, Record<string, unknown> | null> };
  return Object.entries(sites).flatMap(([name, site]) => {
    if (site === null) return [];
    const isNeeded =
      site['pathMatch'] === 'prefix' &&
      ['allow', 'basicAuth', 'forwardAuth'].some((rule) => rule in site) &&
      Object.entries(sites).some(
        ([outer, other]) => name.startsWith(`${outer}/`) && other?.['service'] === site['service'],
      );
    const fields = ['keepAuthorization', ...(isNeeded ? [] : ['pathMatch'])].filter(
      (field) => field in site,
    );
    for (const field of fields) Reflect.deleteProperty(site, field);
    return fields.map((field) => `${field} of ${name}`);
  });
}
