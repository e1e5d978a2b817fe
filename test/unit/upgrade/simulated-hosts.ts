/** Publishes what the upgrade agents of simulated hosts would report, and makes bundles that contain only a manifest. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { upgradeTopic, type Step, type UpgradeFact } from '../../../plugins/upgrade/builds.ts';
import { latestUpgrade } from '../../../plugins/upgrade/request.ts';
import { version } from '../../page/facts.ts';
import type { PageWorld } from '../../page/world.ts';

export const current = { version, content: 'c'.repeat(64) };
export const previous = { version: '0.0.9', content: 'a'.repeat(64) };
export const next = { version: '9.0.0', content: 'e'.repeat(64) };

export function publishBuild(
  world: PageWorld,
  index: number,
  more: Partial<UpgradeFact> = {},
): void {
  const installed = { arch: 'x64', installedBy: 'bundle', isService: true, previous };
  const fact = { ...current, ...installed, guard: version, isGuardCurrent: true, step: null };
  world.host(index).node.publishFact(upgradeTopic, { ...fact, ...more });
}

/** Reports a host's progress with the latest request. */
export function publishStep(
  world: PageWorld,
  index: number,
  state: Step['state'],
  details = '',
): void {
  const { id: request, atMs, targets } = latestUpgrade(world.host(0).node)!;
  const { content } = targets.get(world.host(index).node.self.host)!;
  const step = { request, atMs, content, state, details };
  publishBuild(world, index, state === 'done' ? { step, content } : { step });
}

export function writeBundle(dir: string, name: string, manifest: object, mode = 'go-w'): string {
  mkdirSync(`${dir}/trellis`, { recursive: true });
  writeFileSync(`${dir}/trellis/bundle.json`, JSON.stringify({ arch: 'x64', ...manifest }));
  execFileSync('tar', [`--mode=${mode}`, '-czf', name, 'trellis'], { cwd: dir });
  return `${dir}/${name}`;
}
