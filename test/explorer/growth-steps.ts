/** The steps for clusters with more hosts than copies: they have standbys replaced, and take whole sites away. */
import type { SimRandom } from '../sim/sim-random.ts';
import { composePath, type Project } from './projects.ts';
import { standbyTimeoutSeconds } from './setup.ts';
import type { HostState, State } from './state.ts';
import type { Step } from './steps.ts';

export function isGrowthSeed(seed: number): boolean {
  return seed >= 20_000 && seed % 400 >= 200;
}

const powerOff = ({ name }: HostState): Step => ({ kind: 'host', host: name, action: 'power off' });

/** A host is lost until its copy is replaced, and the primary may fail at any stage of that. */
export function loseStandby(state: State, project: Project, random: SimRandom): readonly Step[] {
  const primary = state.host(state.primaries.get(project) ?? '');
  const standbys = state
    .members(state.envOf(project))
    .filter((host) => host !== primary && host.isOn && state.copies.includes(host.name));
  if (primary === undefined || standbys.length === 0) return [];
  const seconds = standbyTimeoutSeconds + random.pick([3, 6, 9, 12, 15, 18, 25]);
  return [
    powerOff(random.pick(standbys)),
    { kind: 'wait', seconds },
    ...(random.chance(0.6) ? [powerOff(primary)] : []),
  ];
}

export function loseSite(state: State, project: Project, random: SimRandom): readonly Step[] {
  const members = state.members(state.envOf(project));
  const primary = state.host(state.primaries.get(project) ?? '');
  const { site } = (random.chance(0.6) ? primary : undefined) ?? random.pick(state.hosts);
  const hosts = members.filter((host) => host.site === site);
  if (site === undefined || hosts.length === 0) return [];
  const cut: readonly Step[] = random.chance(0.5)
    ? [{ kind: 'isolate', hosts: hosts.map(({ name }) => name) }]
    : hosts.map(powerOff);
  return [...cut, { kind: 'wait', seconds: random.pick([3, 14, standbyTimeoutSeconds + 20]) }];
}

/** A command that changes the hosts or the number of the copies, with a fault while it may still run. */
export function changeCopies(state: State, project: Project, random: SimRandom): readonly Step[] {
  const usable = state.usable(state.envOf(project));
  const [withCopy, without] = [true, false].map((has) =>
    usable.filter(({ name }) => state.copies.includes(name) === has),
  );
  if (withCopy!.length === 0 || without!.length === 0) return [];
  const apply = `apply -f ${composePath(project)} --no-push --yes`;
  const line = random.pick([
    ...(project.name === 'shop' && state.setup.extras.length === 0 ? [apply] : []),
    `project move ${project.name} ${random.pick(without!).name} --yes`,
    `host drain ${random.pick(withCopy!).name} --yes`,
    `role rm main --host ${random.pick(withCopy!).name} --yes`,
  ]);
  const isInterrupted = random.chance(0.6);
  const fault: readonly Step[] = [
    { kind: 'wait', seconds: random.pick([0.5, 3, 6]) },
    powerOff(random.pick(withCopy!)),
  ];
  const edit: Step = {
    kind: 'edit',
    edits: [random.pick(['one-standby', 'all-standbys'] as const)],
  };
  return [
    ...(line === apply ? [edit] : []),
    { kind: 'command', host: random.pick(without!).name, line, isBackground: isInterrupted },
    ...(isInterrupted ? fault : []),
  ];
}
