/** Simulates tgtd, and the sessions of open-iscsi with their files in sysfs. */
import type { Inode } from '../file-system.ts';
import { current, SimProcess, systemError } from '../kernel.ts';
import type { Machine } from '../machine.ts';
import type { Invocation } from '../programs.ts';

interface Target {
  /** The options of all `tgtadm` calls for this target. */
  readonly options: Record<string, string>;
  image?: Inode;
}

/** Returns a function that finds a table of a machine, which every boot empties. */
export function tablePerBoot<Value>(): (machine?: Machine) => Map<string, Value> {
  const tables = new WeakMap<Inode, Map<string, Value>>();
  return (machine = current().machine) => {
    const key = machine.files.get('/proc/self');
    if (!tables.has(key)) tables.set(key, new Map());
    return tables.get(key)!;
  };
}

/** Parses the arguments of the form --NAME=VALUE. */
export function optionsIn(args: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    args
      .join(' ')
      .matchAll(/--([\w-]+)=(\S+)/g)
      .map(([, name, value]) => [name!, value!]),
  );
}

/** The initiator's timeout begins when a ping has failed. */
const noticedAfterMs = 1_000;

const targets = tablePerBoot<Target>();
const accounts = tablePerBoot<string>();
/** The arguments that configured each of the initiator's node records, by target name. */
const nodes = tablePerBoot<readonly string[]>();
/** By the name of their disk. */
export const sessions = tablePerBoot<Session>();

export class Session {
  readonly disk: string;
  readonly image: Inode;
  readonly #machine = current().machine;
  readonly #number = current().kernel.newPid();
  readonly #dir = `/sys/class/iscsi_session/session${this.#number}`;
  readonly #lun = `${this.#dir}/device/target0/0:1`;
  readonly #node: readonly string[];
  #reachedMs = current().kernel.nowMs;

  constructor(node: readonly string[]) {
    this.#node = node;
    const image = this.#target()?.image;
    if (image === undefined) throw systemError('iscsiadm', 'the login failed');
    [this.image, this.disk] = [image, `sd${this.#number}`];
    const { files } = this.#machine;
    files.put(`${this.#dir}/targetname`, this.#setting('-T', 1));
    files.put(`${this.#dir}/password`, this.#setting('node.session.auth.password'));
    files.put(`${this.#lun}/block/${this.disk}`, '');
    this.check();
  }

  /** Updates and returns the state of the disk. */
  check(): 'running' | 'blocked' | 'offline' {
    const { files, kernel } = this.#machine;
    if (files.find(this.#dir) === null) return 'offline';
    const isReached = this.#target()?.image === this.image;
    if (isReached) this.#reachedMs = kernel.nowMs;
    const timeoutMs = 1_000 * Number(this.#setting('node.session.timeo.replacement_timeout'));
    const lost =
      kernel.nowMs - this.#reachedMs > timeoutMs + noticedAfterMs ? 'offline' : 'blocked';
    files.put(`${this.#lun}/state`, isReached ? 'running' : lost);
    return isReached ? 'running' : lost;
  }

  #target(): Target | undefined {
    const { kernel } = this.#machine;
    const server = kernel.machines.find(({ address }) =>
      this.#setting('-p', 1).startsWith(`${address}:`),
    );
    if (server?.process('tgtd') === undefined || !kernel.canReach(this.#machine, server))
      return undefined;
    return targets(server)
      .values()
      .find(
        ({ options }) =>
          options['targetname'] === this.#setting('-T', 1) &&
          this.#setting('-I', 1) === `trellis-${options['initiator-name']?.slice(-12)}` &&
          accounts(server).get(options['user']!) === this.#setting('node.session.auth.password'),
      );
  }

  #setting(name: string, distance = 2): string {
    return this.#node[this.#node.indexOf(name) + distance]!;
  }
}

export function iscsiadm({ args }: Invocation): number {
  const name = args[args.indexOf('-T') + 1]!;
  if (args.includes('update')) nodes().set(name, args);
  if (!args.includes('--login')) return 0;
  const session = new Session(nodes().get(name)!);
  sessions().set(session.disk, session);
  return 0;
}

export function startTgtd(): number {
  const { machine } = current();
  if (machine.process('tgtd') !== undefined) return 0;
  const { files } = machine;
  const process = new SimProcess(machine, 'tgtd');
  targets().clear();
  files.put(`/proc/${process.pid}/cmdline`, 'tgtd');
  files.put('/run/trellis/iscsi/tgtd.pid', String(process.pid));
  files.put('/run/trellis/iscsi/config', '');
  process.onExit.add(() => files.remove(`/proc/${process.pid}`));
  return 0;
}

export function tgtadm({ args }: Invocation): number | string {
  const given = optionsIn(args);
  const { mode, op, tid = '', user = '', password = '', 'backing-store': file } = given;
  const action = `${mode} ${op}`;
  if (action === 'target show')
    return Array.from(
      targets(),
      ([id, { options }]) =>
        `Target ${id}: ${options['targetname']}\nSCSI SN: ${options['params']?.replace('scsi_sn=', '')}\n`,
    ).join('');
  if (action === 'account new') accounts().set(user, password);
  if (action === 'target new') targets().set(tid, { options: {} });
  if (action === 'target delete') targets().delete(tid);
  Object.assign(targets().get(tid)?.options ?? {}, given);
  if (file !== undefined) targets().get(tid)!.image = current().machine.files.get(file);
  return 0;
}
