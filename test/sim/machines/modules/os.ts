/** `node:os` for the current machine. */
import * as real from 'node:os';
import { current } from '../kernel.ts';

export const { constants } = real;

export const hostname = (): string => current().machine.name;
export const homedir = (): string => '/root';
export const tmpdir = (): string => '/tmp';
export const arch = (): string => 'x64';
export const uptime = (): number => current().machine.uptimeMs / 1_000;
export const availableParallelism = (): number => 4;
export const totalmem = (): number => 2 ** 34;
export const freemem = (): number => 2 ** 33;
export const setPriority = (): void => undefined;

export function networkInterfaces(): object {
  const { address } = current().machine;
  const own = { address, family: 'IPv4', netmask: '255.255.255.0', cidr: `${address}/24` };
  return { eth0: [{ ...own, mac: '02:00:00:00:00:01', internal: false }] };
}
