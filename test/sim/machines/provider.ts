/** A provider program with one machine for rent, which joins with the invitation in its user data. */
import type {
  Machine as Rental,
  MachineSize,
  NewMachine,
} from '../../../plugins/capacity/providers/provider.ts';
import { commandMsMax } from '../../explorer/cluster.ts';
import { rentedHost } from '../../explorer/setup.ts';
import { current, SimProcess, systemError } from './kernel.ts';
import type { Machine } from './machine.ts';
import type { Invocation } from './programs.ts';
import { runCommand, startDaemon } from './trellis.ts';

const size: MachineSize = {
  cpu: 4,
  memoryBytes: 2 ** 34,
  diskBytes: 2 ** 36,
  platform: 'linux/amd64',
  pricePerHour: 0,
  currency: 'EUR',
};
const rejectedExit = 75;
const rentals = new WeakMap<Machine, Rental>();

export async function provider(invocation: Invocation): Promise<number | string> {
  const { kernel, machine: caller } = current();
  if (kernel.isolated.has(caller)) throw systemError('ENETUNREACH', 'the provider is unreachable');
  const request = JSON.parse(await invocation.input()) as NewMachine & Pick<Rental, 'id'>;
  const machine = kernel.machines.find(({ name }) => name === rentedHost)!;
  const [action, rental] = [invocation.args[0], rentals.get(machine)];
  if (action === 'size') return JSON.stringify(size);
  if (action === 'list') return JSON.stringify({ machines: rental === undefined ? [] : [rental] });
  if (action === 'delete') {
    if (rental?.id !== request.id) return 0;
    rentals.delete(machine);
    machine.erase();
    return 0;
  }
  if (rental !== undefined) return rejectedExit;
  const [{ name, labels, userData }, id] = [request, String(kernel.random.uint32())];
  rentals.set(machine, { id, name, labels, createdAt: new Date().toISOString() });
  machine.boot();
  startDaemon(machine);
  void join(new SimProcess(machine, 'cloud-init'), userData);
  return JSON.stringify({ id });
}

async function join(process: SimProcess, userData: string): Promise<void> {
  const [, input = '', ca = '', peers = ''] =
    /\(c=(\S+); a=\$\(printf \S+ (.*?)\); for p in (.*?); do/.exec(userData) ?? [];
  process.machine.files.put(
    '/run/ca.pem',
    `${ca.replaceAll(/' | '/g, '\n').replaceAll("'", '')}\n`,
  );
  const args = [
    'join',
    '--ca-file',
    '/run/ca.pem',
    ...peers.split(' ').flatMap((one) => ['--peer', one]),
  ];
  for (let delayMs = 500; process.isAlive; delayMs = 10_000) {
    await process.sleep(delayMs);
    const { code, stderr } = await runCommand(process.machine, args, {
      input,
      limitMs: commandMsMax,
    });
    process.kernel.print?.(`cloud-init: join exited with ${code} ${stderr}`);
    if (code === 0) process.exit();
  }
}
