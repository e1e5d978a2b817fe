/** Runs commands as an operator would: logs in when asked to, and creates and joins hosts. */
import type { Cluster, CommandResult } from './cluster.ts';
import { preparationOf } from './extras.ts';
import type { Edit } from './edits.ts';
import { composePath, filesOf, type Project } from './projects.ts';
import {
  hasRegistry,
  hostsOf,
  isAdopted,
  isOnVolume,
  role,
  largeLayouts,
  standbyTimeoutSeconds,
} from './setup.ts';
import { Violation, type HostState, type State } from './state.ts';

export const passphrasePath = '/root/passphrase';
const passphrase = 'vk7qa-m2xdw-9hrtz-c4bne';
const setupMsMax = 120_000;
/** Two forms of the web UI, as steps write them: with PROJECT NAME=VALUE ORIGIN, and with PROJECT HOUR. */
export const variableForm = /^project set-variables \S+ \S+ (file|local|secret)\b/;
export const scheduleForm = 'backup schedule';

export function scheduleAt(hour: string): string {
  return `0 ${hour} * * *`;
}

export function outputOf({ stdout, stderr }: CommandResult): string {
  return `${stderr}${stdout}`.trim();
}

/** Returns the standard input of a command. The time makes the value of a secret unique. */
export function inputOf(line: string, nowMs: number): string {
  if (line.startsWith('secret import ')) return `password=value-${nowMs}`;
  return line.startsWith('secret put ') ? `value-${nowMs}` : '';
}

/** Returns the parameters that set a variable of the database, or remove it if the value is empty. */
function variableParams(args: readonly string[]): object {
  const [source, assignment = '', origin] = args.slice(2);
  const [name, value] = assignment.split('=');
  const variable = { service: `${source}-db`, name, value: value === '' ? null : value, origin };
  return { source, variables: [variable], dryRun: args.includes('--dry-run') };
}

interface StorageInFile {
  readonly backup?: { readonly schedule?: string };
}

export class Operator {
  readonly #cluster: Cluster;
  readonly #state: State;
  readonly #print: (line: string) => void;
  /** The token that was created last. Commands with the word WITH-TOKEN use it instead of a login. */
  #token = 'none';

  constructor(cluster: Cluster, state: State, print: (line: string) => void) {
    this.#cluster = cluster;
    this.#state = state;
    this.#print = print;
  }

  /** Runs a command, and prints it with its output. */
  async run(host: string, line: string, input?: string): Promise<CommandResult> {
    const result = await this.#run(host, line, input);
    this.#token = /^TRELLIS_TOKEN=(.+)/m.exec(result.stdout)?.[1] ?? this.#token;
    this.#print(`${host}: trellis ${line} exited with ${result.code}`);
    for (const text of outputOf(result).split('\n')) this.#print(`    ${text}`);
    return result;
  }

  /** Returns the JSON output of a command, or null if it reports an error. */
  async query<T>(host: string, line: string): Promise<T | null> {
    const { stdout } = await this.#run(host, `${line} --json`);
    return stdout === '' || stdout.startsWith('{"error":') ? null : (JSON.parse(stdout) as T);
  }

  async createCluster(): Promise<void> {
    const { setup } = this.#state;
    const plans = hostsOf(setup).filter(({ isSpare }) => !isSpare);
    await Promise.all(plans.map(({ name }) => this.install(this.#state.host(name)!)));
    await this.must(
      'h1',
      `init --name test --env prod --role ${role} --passphrase-file ${passphrasePath}`,
    );
    this.#state.host('h1')!.isMember = true;
    if (plans[0]!.site !== undefined)
      await this.must('h1', `host set h1 dc=${plans[0]!.site} --yes`);
    if (largeLayouts.some((one) => one === setup.layout))
      await this.must('h1', `env set standby-timeout ${standbyTimeoutSeconds}s --yes`);
    if (setup.hasStaging) await this.must('h1', 'env create staging --before prod --empty');
    for (const { name, hasRole } of plans.slice(1)) {
      const result = await this.join(this.#state.host(name)!, 'h1', hasRole);
      if (result.code !== 0)
        throw new Violation('Setup', `${name} cannot join: ${outputOf(result)}`);
    }
    const count = this.#state.members('prod').length;
    await this.until(`the voters of ${count} hosts are chosen`, async () => {
      return (await this.voters('h1')).length >= (count < 3 ? 1 : 3);
    });
    for (const line of preparationOf(setup).commands) await this.must('h1', `${line} --yes`);
    const images = hasRegistry(setup) ? '--pull' : '--no-push';
    for (const project of setup.projects.filter((one) => !isAdopted(setup, one))) {
      const [host] = this.#state.members(this.#state.envOf(project));
      await this.must(host!.name, `apply -f ${composePath(project)} ${images} --yes`);
      if (!project.features.includes('imported')) continue;
      // `apply --wait` would also wait for a site, which simulated hosts do not serve.
      await this.until(`${project.name} runs`, async () => {
        const rows = await this.query<{ state: string }[]>(host!.name, `ps ${project.name}-db`);
        return rows?.some(({ state }) => state === 'running') === true;
      });
      await this.must(host!.name, `project import-dir ${project.name} --yes`);
    }
    for (const line of preparationOf(setup).laterCommands) await this.must('h1', line);
  }

  /** Boots a new host and copies the operator's files to it. */
  async install(host: HostState): Promise<void> {
    await this.#cluster.act(host.name, 'power on');
    Object.assign(host, { isOn: true, hasDaemon: true });
    const { setup } = this.#state;
    const { files } = preparationOf(setup);
    const ofProjects = setup.projects.map((one) => this.filesOf(one, this.#state.edits.get(one)));
    const all = [...ofProjects, files, { [passphrasePath]: passphrase }];
    for (const [path, text] of all.flatMap((one) => Object.entries(one)))
      this.#cluster.writeFile(host.name, path, text);
  }

  filesOf(project: Project, edits?: readonly Edit[]): Readonly<Record<string, string>> {
    const { setup } = this.#state;
    const settings = {
      ...(project.name === 'shop' && preparationOf(setup).settings),
      ...(setup.method === 'rsync' && !isOnVolume(setup, project) && { replication: 'rsync' }),
    };
    return filesOf(project, settings, edits);
  }

  async join(host: HostState, through: string, hasRole: boolean): Promise<CommandResult> {
    const site = host.site === undefined ? '' : ` --meta dc=${host.site}`;
    const flags = `--env ${host.env}${hasRole ? ` --role ${role}` : ' --witness'}${site}`;
    const ticket = await this.#run(through, `invite --json ${flags}`);
    if (ticket.code !== 0) return ticket;
    const result = await this.#cluster.trellis(host.name, ['join'], ticket.stdout);
    host.isMember = result.code === 0;
    return result;
  }

  async voters(host: string): Promise<readonly string[]> {
    return (await this.query<{ voters: string[] }>(host, 'env show'))?.voters ?? [];
  }

  /** Returns a project's storage as the web UI reads it. */
  async storageOf(host: string, source: string): Promise<StorageInFile | undefined> {
    const { stdout } = await this.#cluster.call(host, 'desired/export', { format: 'json', source });
    return (JSON.parse(stdout || '{}') as { storage?: Record<string, StorageInFile> }).storage?.[
      source
    ];
  }

  /** Waits for a condition of the setup. */
  async until(what: string, isMet: () => Promise<boolean>): Promise<void> {
    const untilMs = this.#cluster.nowMs() + setupMsMax;
    while (!(await isMet())) {
      if (this.#cluster.nowMs() > untilMs) throw new Violation('Setup', `timed out until ${what}`);
      await this.#cluster.wait(1_000);
    }
  }

  /** Runs a command of the setup. */
  async must(host: string, line: string): Promise<void> {
    const result = await this.run(host, line);
    if (result.code !== 0) throw new Violation('Setup', `${line} failed: ${outputOf(result)}`);
  }

  async #scheduleBackups(
    host: string,
    [, , source = '', hour = '']: readonly string[],
  ): Promise<CommandResult> {
    const storage = await this.storageOf(host, source);
    if (storage === undefined) return { code: 1, stdout: '', stderr: `${source} has no storage` };
    const fileOf = (own: object): string =>
      JSON.stringify({ apiVersion: 'trellis/v1', storage: { [source]: own } });
    const backup = { repository: 'offsite', schedule: scheduleAt(hour) };
    return await this.#cluster.call(host, 'desired/apply', {
      source,
      was: fileOf(storage),
      text: fileOf({ ...storage, backup }),
    });
  }

  async #run(host: string, line: string, input = inputOf(line, 0)): Promise<CommandResult> {
    const args = line.replace(' WITH-TOKEN', '').split(' ');
    const token = line.includes(' WITH-TOKEN') ? this.#token : undefined;
    if (line.startsWith('plan apply ID'))
      args[2] = (await this.query<{ id: string }>(host, 'plan'))?.id ?? 'unknown';
    if (line.startsWith('volume rm NOTES'))
      args[2] =
        /trellis-[\w.-]+/.exec((await this.#run(host, 'volume ls')).stdout)?.[0] ?? 'unknown';
    if (/^project rollback \S+ --to /.test(line)) {
      const all = await this.query<{ version: string }[]>(host, `project versions ${args[2]}`);
      args[4] = all?.at(args[4] === 'FIRST' ? -1 : 1)?.version ?? '0000';
    }
    // With two environments, an edit in production needs a second confirmation.
    if (this.#state.setup.hasStaging && args.includes('--yes'))
      args.push('--confirm-env', this.#state.host(host)!.env);
    const run = (): Promise<CommandResult> =>
      variableForm.test(line)
        ? this.#cluster.call(host, 'project/set-variables', variableParams(args), token)
        : line.startsWith(scheduleForm)
          ? this.#scheduleBackups(host, args)
          : this.#cluster.trellis(host, args, input, token);
    const result = await run();
    if (result.code === 0 || !outputOf(result).includes('LOGIN_REQUIRED')) return result;
    if (this.#state.host(host)?.hasDaemon !== true) return result;
    await this.#cluster.trellis(host, ['login', '--passphrase-file', passphrasePath]);
    return this.#state.host(host)?.hasDaemon === true ? await run() : result;
  }
}
