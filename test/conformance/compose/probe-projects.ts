/** Generates the projects whose behavior is compared with Docker Compose. Every service runs the image of `probe.ts`. */
import { stringify } from 'yaml';
import { SimRandom } from '../../sim/sim-random.ts';
import { probeImage } from './probe.ts';

export type Condition = 'started' | 'healthy' | 'completed_successfully';

export interface ProbeService {
  readonly name: string;
  /** Every name by which other containers may reach the service. */
  readonly names: readonly string[];
  readonly replicas: number;
  /** The code with which a one-time job exits, or null for a server. */
  readonly exitCode: number | null;
  readonly hasHealthCheck: boolean;
  readonly dependsOn: Readonly<Record<string, Condition>>;
  /** The services whose update restarts this one. */
  readonly restartsWith: readonly string[];
  readonly fields: Readonly<Record<string, unknown>>;
}

export interface ProbeProject {
  readonly name: string;
  readonly services: readonly ProbeService[];
  /** The external network that the project shares with the other one of its pair. */
  readonly sharedNetwork: string | null;
  /** The names that its containers try to reach. */
  readonly probed: readonly string[];
}

const serverNames = ['db', 'cache', 'api', 'web', 'my_proxy'];
const values = ['plain', 'two words', '${FROM_FILE}', '${UNSET:-fallback}', 'a$$b', '"quoted" #1'];

/** Returns one project for an odd seed, and two that share a network for an even one. */
export function projectsOf(seed: number): readonly ProbeProject[] {
  const random = new SimRandom(seed);
  const names = seed % 2 === 0 ? [`a${seed}`, `b${seed}`] : [`p${seed}`];
  const sharedNetwork = names.length > 1 ? `shared${seed}` : null;
  const projects = names.map((name) => ({
    name,
    sharedNetwork,
    services: servicesOf(random.fork(name), name, sharedNetwork !== null),
  }));
  const probed = [
    ...new Set(projects.flatMap((one) => one.services.flatMap(({ names }) => names))),
  ];
  return projects.map((project) => ({ ...project, probed }));
}

function servicesOf(random: SimRandom, project: string, isPaired: boolean): ProbeService[] {
  const unused = [...serverNames];
  const count = 2 + random.index(2);
  const names = Array.from({ length: count }, () => unused.splice(random.index(unused.length), 1));
  const order = names.flat();
  if (random.chance(0.4)) order.splice(1, 0, 'job');
  const layouts = random.pick([
    [['default']],
    [['default']],
    [['default'], ['default', 'back'], ['back']],
    [['default'], ['default', 'inner'], ['inner']],
  ]);
  const services: ProbeService[] = [];
  for (const name of order) {
    const own = random.pick(layouts);
    const shared = random.pick([own, [...own, 'shared'], [...own, 'shared'], ['shared']]);
    const place = { project, name, networks: isPaired ? shared : own };
    services.push(serviceOf(random, place, services));
  }
  return services;
}

function serviceOf(
  random: SimRandom,
  { project, name, networks }: { project: string; name: string; networks: readonly string[] },
  earlier: readonly ProbeService[],
): ProbeService {
  const exitCode = name === 'job' ? random.pick([0, 0, 3]) : null;
  const shape = exitCode === null ? random.pick(['single', 'single', 'replicas', 'spread']) : '';
  const hasData = shape !== 'spread' && random.chance(shape === 'replicas' ? 0.2 : 0.7);
  const replicas = shape === 'replicas' ? 2 + random.index(2) : 1;
  const hasHealthCheck = exitCode === null && random.chance(0.4);
  const dependencies = earlier.filter(() => random.chance(0.6));
  const dependsOn = Object.fromEntries(dependencies.map((one) => [one.name, conditionOf(one)]));
  const restartsWith = dependencies
    .filter((one) => exitCode === null && one.exitCode === null && random.chance(0.3))
    .map((one) => one.name);
  const extra = (suffix: string, chance: number): string | undefined =>
    exitCode === null && random.chance(chance) ? `${name.replace('_', '')}-${suffix}` : undefined;
  const alias = extra('alias', 0.3);
  const hostname = extra('host', replicas === 1 ? 0.2 : 0);
  const containerName = extra(project, replicas === 1 ? 0.2 : 0);
  const maySpread = shape === 'spread' && !networks.includes('inner');
  const fields = {
    hostname,
    container_name: containerName,
    restart: exitCode === null ? random.pick([undefined, 'always', 'on-failure']) : 'no',
    expose: random.chance(0.5) ? [80] : undefined,
    volumes: hasData ? [random.pick(['data:/data', './files:/data'])] : undefined,
    networks: Object.fromEntries(
      networks.map((one, index) => [one, index === 0 && alias ? { aliases: [alias] } : {}]),
    ),
    deploy: replicas > 1 ? { replicas } : undefined,
    'x-trellis': maySpread ? { spread: true } : undefined,
    environment: { SHOWN: random.pick(values) },
  };
  const names = [name, alias, hostname, containerName].filter((one) => one !== undefined);
  return { name, names, replicas, exitCode, hasHealthCheck, dependsOn, restartsWith, fields };
}

function conditionOf({ exitCode, hasHealthCheck }: ProbeService): Condition {
  if (exitCode === 0) return 'completed_successfully';
  return hasHealthCheck ? 'healthy' : 'started';
}

/** Returns the project's files by name. `updated` names a service that gets a new version. */
export function filesOf(project: ProbeProject, updated = ''): Readonly<Record<string, string>> {
  const services = project.services.map((service) => {
    const { name, fields, exitCode, hasHealthCheck, dependsOn, restartsWith } = service;
    const dependencies = Object.entries(dependsOn).map(([other, condition]) => [
      other,
      { condition: `service_${condition}`, restart: restartsWith.includes(other) || undefined },
    ]);
    const definition = {
      image: probeImage,
      stop_grace_period: '2s',
      // Nothing listens there, so an unknown name fails after a second.
      dns: ['127.0.0.1'],
      dns_opt: ['timeout:1', 'attempts:1'],
      ...fields,
      depends_on: Object.fromEntries(dependencies),
      healthcheck: hasHealthCheck
        ? { test: ['CMD', 'test', '-e', '/tmp/ready'], interval: '8s', retries: 60 }
        : undefined,
      environment: {
        ...(fields['environment'] as object),
        ID: `${project.name}/${name}`,
        NAMES: project.probed.join(' '),
        EXIT: exitCode ?? undefined,
        VERSION: name === updated ? 2 : 1,
      },
    };
    return [name, definition];
  });
  const { sharedNetwork } = project;
  const networks = {
    back: {},
    inner: { internal: true },
    shared: sharedNetwork === null ? undefined : { name: sharedNetwork, external: true },
  };
  const compose = { services: Object.fromEntries(services), volumes: { data: {} }, networks };
  return {
    'compose.yaml': stringify(compose, { aliasDuplicateObjects: false }),
    '.env': 'FROM_FILE="from the file"\n',
    'files/seed': 'seed\n',
  };
}
