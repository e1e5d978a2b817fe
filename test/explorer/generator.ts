/**
 * Generates the cluster and the steps of a seed. Data is at risk when a fault, a command for a service and a command for
 * a host meet. Each seed therefore chooses a few kinds of steps from each group, and uses them in rounds of random order.
 */
import { SimRandom } from '../sim/sim-random.ts';
import {
  deploymentCommands,
  extraCommands,
  forkCommands,
  generated,
  hostCommands,
  otherCommands,
  secretCommands,
  serviceCommands,
  settingCommands,
  snapshotCommands,
  type Group,
} from './commands.ts';
import { chooseWorkload, deployVersion, isDeploymentSeed } from './deployment-steps.ts';
import { isPossible } from './faults.ts';
import { commandEffectMs, faultEffectMs } from './neighbors.ts';
import { features, type Feature, type Project } from './projects.ts';
import {
  commonExtras,
  realExtras,
  simulatedExtras,
  largeLayouts,
  type Extra,
  type Setup,
} from './setup.ts';
import { deployRebuild, isSharingSeed, raiseLevel, sharingSetup } from './sharing-steps.ts';
import type { HostState, State } from './state.ts';
import type { HostAction, Step } from './steps.ts';
import { isGrowthSeed, loseStandby, loseSite, changeCopies } from './growth-steps.ts';

/** Returns steps, or none if this kind of step does not apply now. */
type Kind = (state: State, project: Project) => readonly (Step | LateSteps)[];
type LateSteps = (state: State) => readonly Step[];

const layouts = [
  'one',
  'two',
  'two',
  'witness',
  'witness',
  'witness',
  'witness',
  'three',
  'three',
  'three',
  'five',
] as const;
/** The features of a proxy in front of replicas that wait for their database, which rarely meet by chance. */
const tiers: readonly Feature[] = ['replicas', 'dependency', 'proxy'];
const [stepsMin, stepsMax] = [4, 8];
const attemptsMax = 50;
/** Pauses that end within a lease, after a failover, and beyond the lag that a replica may have. */
const pauseSeconds = [0.5, 3, 3, 6, 14];
/** From this seed on, the even ones fork projects and rehearse deployments. */
const firstForkSeed = 30_000;
/** The seeds up to this one keep their steps, so they have only the simulated extras. */
const lastFixedSeed = 500;
/** Seven, so that each meets every ending and both speeds. */
const deployingExtras = [
  undefined,
  'pushes',
  'registry',
  undefined,
  'pushes',
  undefined,
  'pushes',
] as const;

export class Generator {
  readonly setup: Setup;
  readonly #random: SimRandom;
  readonly #kinds: readonly Kind[];
  /** The kinds that the current round has not used yet. */
  readonly #round: Kind[] = [];
  /** A function stands for steps that depend on how the cluster reacts to those before. */
  readonly #queue: (Step | LateSteps)[] = [];
  readonly #down = new Set<Project>();
  /** The checks after the last generated step. */
  readonly #ending: readonly Step[];
  #left: number;
  #previous: HostState | null = null;

  constructor(seed: number, { isSimulated = false } = {}) {
    const random = new SimRandom(`explorer/${seed}`);
    this.#random = random;
    if (isSharingSeed(seed)) {
      this.setup = sharingSetup(seed, random, isSimulated);
      this.#kinds = this.#sharingKinds();
      this.#left = this.#kinds.length + random.index(3);
      this.#ending = [];
      if (seed % 4 !== 0) this.#queue.push({ kind: 'slow down' });
      return;
    }
    const isDeploying = isSimulated && isDeploymentSeed(seed);
    const isGrowing = isGrowthSeed(seed);
    const usual = isGrowing && seed % 5 !== 1 ? undefined : extraOf(seed, isSimulated);
    const extra = isDeploying ? deployingExtras[seed % deployingExtras.length] : usual;
    const hasStaging = random.chance(0.08);
    const names =
      hasStaging || random.chance(0.08) ? (['shop', 'blog'] as const) : (['shop'] as const);
    const projects = names.map((name) => {
      const own = random.fork(name);
      const isTiered = own.chance(0.08);
      const isChosen = (one: Feature): boolean =>
        one === 'imported'
          ? seed > lastFixedSeed && extra === undefined && own.chance(0.25)
          : (one === 'secret' && seed % 7 === 0) ||
            (isTiered && tiers.includes(one)) ||
            own.chance(one === 'shared-network' ? 0.3 : 0.06);
      // Docker Compose refuses to wait for the health of a service without a health check.
      const isAllowed = (one: Feature): boolean => extra !== 'adopted' || one !== 'dependency';
      const chosen = features.filter(isChosen).filter(isAllowed);
      if (!isDeploying || name !== 'shop') return { name, features: chosen };
      // A deployment would wait for its site, which simulated hosts do not serve.
      const kept = chosen.filter((one) => one !== 'site');
      return { name, features: [...kept, ...chooseWorkload(own)] };
    });
    const picked = random.pick(isGrowing ? largeLayouts : layouts);
    // A volume needs two pools.
    const layout = extra === 'iscsi' && picked === 'one' ? 'two' : picked;
    const method = random.fork('method').chance(0.25) ? 'rsync' : 'btrfs';
    this.setup = {
      layout,
      hasStaging,
      method,
      extras: extra === undefined ? [] : [extra],
      projects,
    };
    // Slow seeds widen the races between hosts, and take a third less time.
    // Late timers make a daemon discard its probes, so it would take minutes to notice the loss of a whole site.
    if (seed % 5 !== 0 && !isGrowthSeed(seed)) this.#queue.push({ kind: 'slow down' });
    // Odd seeds heal their faults while the cluster is still reacting to them.
    const settle: Step = { kind: seed % 2 === 0 ? 'check status' : 'heal all' };
    const fixedEnding = seed % 2 === 0 ? [settle] : [];
    this.#ending = seed > lastFixedSeed ? [settle, { kind: 'check protection' }] : fixedEnding;
    this.#left = stepsMin + random.index(stepsMax - stepsMin + 1);
    const [faults, hosts] = [this.#faults(), this.#commands(hostCommands)];
    const always = isDeploying
      ? [faults, ...this.#deployments(extra)]
      : [faults, hosts, this.#commands(serviceCommands)];
    const sometimes = [faults, hosts, this.#commands(otherCommands)].filter(() =>
      random.chance(0.4),
    );
    if (extra !== undefined && !isDeploying) {
      const own = this.#commands(extraCommands[extra]);
      always.push(own, own);
    }
    if (projects.some((one) => one.features.includes('secret')))
      always.push(this.#commands(secretCommands));
    if (seed > lastFixedSeed && !isDeploying)
      always.push(seed % 4 < 2 ? this.#engineFaults() : this.#storageSteps());
    if (isGrowing) always.push(this.#growthSteps(), this.#growthSteps());
    if (seed >= firstForkSeed && seed % 2 === 0) {
      always.push(this.#commands(forkCommands));
      if (isDeploying)
        this.#queue.push({
          kind: 'command',
          host: 'h1',
          line: 'project rehearse shop on',
          isBackground: false,
        });
    }
    // The first scheduled backup.
    if (extra === 'backups')
      this.#queue.push({ kind: 'jump', hours: 1 }, { kind: 'wait', seconds: 6 });
    this.#kinds = [...always, ...sometimes].map((group) => this.#pick(group));
  }

  next(state: State): Step | null {
    const random = this.#random;
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if (this.#queue.length > 0 || this.#left === 0) break;
      if (this.#round.length === 0) this.#round.push(...this.#kinds);
      const [kind] = this.#round.splice(random.index(this.#round.length), 1);
      const steps = kind!(state, random.pick(state.setup.projects));
      if (steps.length === 0) continue;
      this.#left--;
      this.#queue.push(...steps);
      if (!this.setup.extras.includes('sharing') && random.chance(0.5))
        this.#queue.push({ kind: 'wait', seconds: random.pick(pauseSeconds) });
      if (this.#left === 0) this.#queue.push(...this.#ending);
    }
    const next = this.#queue.shift() ?? null;
    if (typeof next !== 'function') return next;
    this.#queue.unshift(...next(state));
    return this.next(state);
  }

  #pick(group: readonly (readonly [weight: number, Kind])[]): Kind {
    return this.#random.pick(
      group.flatMap(([weight, kind]) => Array.from({ length: weight }, () => kind)),
    );
  }

  /** Most of these steps are followed by a pause after which the Neighbors check can attribute changes again. */
  #sharingKinds(): readonly Kind[] {
    const [random, { extras }] = [this.#random, this.setup];
    const paused =
      (kind: Kind, effectMs: number): Kind =>
      (state, project) => {
        const steps = kind(state, project);
        const last = steps.at(-1);
        const isConcurrent =
          typeof last === 'object' && 'isBackground' in last && last.isBackground;
        if (last === undefined || (this.#left > 1 && (isConcurrent || random.chance(0.15))))
          return steps;
        return [...steps, { kind: 'wait', seconds: effectMs / 1_000 }];
      };
    const own = this.#commands(extraCommands.sharing);
    const commands = [
      (state, project) => deployRebuild(state, project, random),
      ...[own, own, own].map((group) => this.#pick(group)),
      ...(extras.includes('backups') ? [this.#pick(this.#commands(extraCommands.backups))] : []),
      ...(extras.includes('level9') ? [raiseLevel] : []),
    ] satisfies Kind[];
    if (extras.includes('backups')) this.#queue.push(commandOn({ name: 'h1' }, 'backup run shop'));
    const faults = [...this.#faults(), ...this.#engineFaults()];
    return [
      ...commands.map((kind) => paused(kind, commandEffectMs)),
      ...(random.chance(0.3) ? [paused(this.#pick(faults), faultEffectMs)] : []),
    ];
  }

  #faults(): readonly (readonly [weight: number, Kind])[] {
    const random = this.#random;
    const pause = (): Step => ({ kind: 'wait', seconds: random.pick(pauseSeconds) });
    return [
      [14, this.#fault('power off', 'power on')],
      [2, this.#fault('stop daemon', 'start daemon')],
      [2, this.#fault('kill daemon', 'start daemon')],
      [2, this.#fault('fill disk', 'free disk')],
      [2, this.#fault('break storage plugin', 'repair storage plugin')],
      [4, (state, project) => [this.#partition(state, project)]],
      [1, () => [{ kind: 'power off all' }, pause(), { kind: 'power on all' }]],
      [2, (state, project) => this.#partialRestart(state, project)],
      [3, (state, project) => this.#lateReturn(state, project)],
      [2, ({ canJump }) => (canJump ? [{ kind: 'jump', hours: random.pick([2, 26, 200]) }] : [])],
      [1, ({ isWriting }) => [{ kind: isWriting ? 'pause writes' : 'resume writes' }]],
      [2, (state) => this.#join(state)],
      [2, (state, project) => this.#replace(state, project)],
      [1, (state, project) => this.#forceVoters(state, project)],
    ];
  }

  #deployments(
    extra: Extra | undefined,
  ): readonly (readonly (readonly [weight: number, Kind])[])[] {
    const deploy = [[1, (state) => deployVersion(state, this.#random)]] satisfies [number, Kind][];
    const others = this.#random.pick([
      deploymentCommands,
      deploymentCommands,
      serviceCommands,
      extra ? extraCommands[extra] : deploymentCommands,
    ]);
    return [
      deploy,
      deploy,
      this.#commands(others),
      ...(extra === 'pushes' ? [this.#commands(settingCommands)] : []),
    ];
  }

  #growthSteps(): readonly (readonly [weight: number, Kind])[] {
    return [loseStandby, loseSite, changeCopies].map((steps) => [
      1,
      (state, project) => steps(state, project, this.#random),
    ]);
  }

  #engineFaults(): readonly (readonly [weight: number, Kind])[] {
    return [
      [1, this.#fault('docker network prune')],
      [1, this.#fault('docker system prune')],
      [2, this.#fault('docker restart')],
      [2, (state, project) => this.#pruneFormerPrimary(state, project)],
    ];
  }

  #storageSteps(): readonly (readonly [weight: number, Kind])[] {
    const secondFailure: Kind = (state, project) => this.#secondFailure(state, project);
    return [[6, secondFailure], ...this.#commands(snapshotCommands)];
  }

  /** Only a container that has run remembers the IDs of its networks. */
  #pruneFormerPrimary(state: State, project: Project): readonly Step[] {
    const host = state.host(state.primaries.get(project) ?? '');
    if (host?.hasDaemon !== true) return [];
    const action = this.#random.pick(['docker network prune', 'docker system prune'] as const);
    return [
      commandOn(host, `project move ${project.name} --yes`),
      { kind: 'host', host: host.name, action },
    ];
  }

  #commands(group: Group): readonly (readonly [weight: number, Kind])[] {
    const random = this.#random;
    return Object.entries(group).map(([chosen, { weight }]) => {
      const kind: Kind = (state, project) => {
        // As a fault is healed when it is chosen again, a project that is down is applied again.
        const words = chosen === 'down' && this.#down.has(project) ? 'apply' : chosen;
        const command = group[words] ?? generated[words]!;
        const usable = state.usable(state.envOf(project));
        if (usable.length === 0) return [];
        const target = this.#target(state, project);
        const args = command.args({
          project: project.name,
          host: target.name,
          offHost: state.members(target.env).find(({ isOn }) => !isOn)?.name,
          quarantined: state.quarantined.find((one) => one.startsWith(`${project.name} `)),
          hasSnapshots: state.setup.method === 'btrfs',
          pick: (...values) => random.pick(values),
        });
        const others = usable.filter((host) => host !== target);
        const primary = command.isOnPrimary && state.host(state.primaries.get(project) ?? '');
        const host =
          primary ??
          (command.isLocal === true || others.length === 0 ? target : random.pick(others));
        if (args === undefined || !host.hasDaemon) return [];
        if (words === 'down') this.#down.add(project);
        if (words === 'apply') this.#down.delete(project);
        const line = `${words} ${args} --yes`.replaceAll(/ +/g, ' ');
        const step: Step = {
          kind: 'command',
          host: host.name,
          line,
          isBackground: random.chance(0.1),
        };
        return command.before === undefined ? [step] : [command.before, step];
      };
      return [weight, kind];
    });
  }

  /** Chooses a member of the project's environment, and prefers its primary and the host of the previous step. */
  #target(state: State, project: Project): HostState {
    const members = state.members(state.envOf(project));
    const primary = members.find(({ name }) => name === state.primaries.get(project));
    const previous = members.find((host) => host === this.#previous);
    const any = this.#random.pick(members.length > 0 ? members : state.hosts);
    this.#previous = this.#random.pick([primary, previous, any, any]) ?? any;
    return this.#previous;
  }

  /** Applies a fault to a host, or heals it if the host has it already. */
  #fault(action: HostAction, repair = action): Kind {
    return (state, project) => {
      const host = this.#target(state, project);
      const possible = [action, repair].find((one) => isPossible(host, one));
      return possible === undefined ? [] : [{ kind: 'host', host: host.name, action: possible }];
    };
  }

  #partition(state: State, project: Project): Step {
    if (state.hosts.some(({ isIsolated }) => isIsolated) && this.#random.chance(0.6))
      return { kind: 'isolate', hosts: [] };
    const count = state.members().length > 3 ? this.#random.pick([1, 2]) : 1;
    const names = Array.from({ length: count }, () => this.#target(state, project).name);
    return { kind: 'isolate', hosts: [...new Set(names)] };
  }

  /** All hosts lose power, and one of them stays off. */
  #partialRestart(state: State, project: Project): readonly Step[] {
    const absent = this.#target(state, project);
    const others = state.members().filter((host) => host !== absent);
    const boots = others.map(({ name }): Step => ({
      kind: 'host',
      host: name,
      action: 'power on',
    }));
    return [{ kind: 'power off all' }, ...boots];
  }

  /** The primary loses power, and returns after a failover without being able to reach its successor. */
  #lateReturn(state: State, project: Project): readonly Step[] {
    const host = state.host(state.primaries.get(project) ?? '');
    if (host?.isOn !== true) return [];
    const cut = this.#random.pick<Step>([
      { kind: 'isolate', hosts: [host.name] },
      { kind: 'power off all' },
    ]);
    return [
      { kind: 'host', host: host.name, action: 'power off' },
      { kind: 'wait', seconds: 6 },
      cut,
      { kind: 'host', host: host.name, action: 'power on' },
    ];
  }

  /** The primary loses power, and so does its successor, just before or after the first one returns. */
  #secondFailure(state: State, project: Project): ReturnType<Kind> {
    const random = this.#random;
    const first = state.host(state.primaries.get(project) ?? '');
    if (first?.isOn !== true) return [];
    const boot: Step = { kind: 'host', host: first.name, action: 'power on' };
    const cut: LateSteps = ({ primaries }) => {
      const host = primaries.get(project) ?? first.name;
      return host === first.name ? [] : [{ kind: 'host', host, action: 'power off' }];
    };
    const pause: Step = { kind: 'wait', seconds: random.pick([0.5, 3]) };
    return [
      { kind: 'host', host: first.name, action: 'power off' },
      { kind: 'wait', seconds: 14 },
      ...(random.chance(0.7) ? [cut, boot] : [boot, pause, cut]),
      ...(random.chance(0.7) ? [{ kind: 'check status' } as const] : []),
    ];
  }

  #join({ hosts }: State): readonly Step[] {
    const outside = hosts.filter(({ isMember }) => !isMember);
    return outside.length === 0 ? [] : joining(this.#random.pick(outside));
  }

  /** A host loses power and is removed. When this is chosen again, it joins as a new host with its old files. */
  #replace(state: State, project: Project): readonly Step[] {
    const removed = state.hosts.find(({ isRemoved }) => isRemoved);
    if (removed !== undefined) return joining(removed);
    const host = this.#target(state, project);
    const other = state.usable(host.env).find((one) => one !== host);
    if (other === undefined) return [];
    return [
      { kind: 'host', host: host.name, action: 'power off' },
      { kind: 'wait', seconds: 14 },
      commandOn(other, `host remove ${host.name} --yes`),
    ];
  }

  /** Two of three hosts are declared dead. They return while the survivor is online, as the manual requires. */
  #forceVoters(state: State, project: Project): readonly Step[] {
    const host = this.#target(state, project);
    const dead = state.members(host.env).flatMap((one) => (one === host ? [] : one.name));
    const isFaulty = state.hosts.some(({ isIsolated, isDiskFull }) => isIsolated || isDiskFull);
    if (dead.length !== 2 || !host.hasDaemon || isFaulty) return [];
    const flags = `--voters ${host.name} --dead ${dead.join()} --confirm ${host.env}`;
    return [
      ...dead.map((name): Step => ({ kind: 'host', host: name, action: 'power off' })),
      { kind: 'wait', seconds: 6 },
      commandOn(host, `env force-voters ${flags} --yes`),
      { kind: 'wait', seconds: this.#random.pick(pauseSeconds) },
      ...dead.map((name): Step => ({ kind: 'host', host: name, action: 'power on' })),
      { kind: 'wait', seconds: 3 },
    ];
  }
}

function extraOf(seed: number, isSimulated: boolean): Extra | undefined {
  const own = isSimulated ? simulatedExtras : realExtras;
  const isFixed = seed <= lastFixedSeed;
  if (seed % 3 === 0 && (isSimulated || !isFixed)) return own[(seed / 3) % own.length];
  // Dividing by 6 gives each extra both even and odd seeds.
  if (seed % 3 === 1 && !isFixed) return commonExtras[Math.floor(seed / 6) % commonExtras.length];
  return undefined;
}

function commandOn({ name }: Pick<HostState, 'name'>, line: string): Step {
  return { kind: 'command', host: name, line, isBackground: false };
}

/** A removed host has to leave before it can join again. */
function joining(host: HostState): readonly Step[] {
  const join: Step = { kind: 'join', host: host.name };
  if (!host.isRemoved) return [join];
  return [
    { kind: 'host', host: host.name, action: 'power on' },
    { kind: 'wait', seconds: 3 },
    commandOn(host, 'leave --yes'),
    join,
  ];
}
