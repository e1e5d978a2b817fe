/** Implements `trellis ssh`. */
import { spawnSync } from 'node:child_process';
import { ClusterError } from '../../../daemon/sdk/basics.ts';
import { callOperation, type Run } from '../../../daemon/sdk/cli.ts';

const sshFailed = 255;

export async function run(run: Run): Promise<number> {
  const { host: typed, cmd = [], identity, option = [], tty, ...params } = run.params;
  const [, named, name] = /^(?:(.+)@)?(.*)$/s.exec(String(typed))!;
  const target = await callOperation<'account/target'>(run, { ...params, host: name });
  const user = named ?? target.user;
  // Passing the host's name lets `Host` entries in ~/.ssh/config apply. ssh uses the first value of an option.
  const options = [...(option as readonly string[]), `HostName=${target.address}`];
  const args = [
    ...options.flatMap((one) => ['-o', one]),
    ...(user === null ? [] : ['-l', user]),
    ...(typeof identity === 'string' ? ['-i', identity] : []),
    ...(tty === true ? ['-t'] : []),
    '--',
    target.host,
    ...(cmd as readonly string[]),
  ];
  const { status, error } = spawnSync('ssh', args, { stdio: 'inherit' });
  if (error === undefined) return status ?? sshFailed;
  const reason = `cannot run ssh: ${error.message}`;
  throw new ClusterError('CONFLICT', { reason, todo: 'install the OpenSSH client' }, error);
}
