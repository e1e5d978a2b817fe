/** Divides the CPU time of the hosts' processes between Trellis and Docker. Both include the programs that they have run. */
import { readFileSync, readdirSync } from 'node:fs';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { unlessGone } from '../../daemon/base/system-calls.ts';

export interface CpuSeconds {
  readonly own: number;
  /** The part of `own` that the daemons and guards have used themselves. */
  readonly processes: number;
  readonly docker: number;
}

export function cpuSecondsOf(hosts: readonly LocalHost[]): CpuSeconds {
  const sum = { own: 0, processes: 0, docker: 0 };
  for (const { rootPath } of hosts) {
    const read = (pid: string, file: string): string =>
      unlessGone(() => readFileSync(`${rootPath}/proc/${pid}/${file}`, 'utf8'), '');
    const isOwn = (pid: string): boolean =>
      /(daemon|guard)\.mjs|\.ts\0(daemon|guard)\b|guard\/main\.ts/.test(read(pid, 'cmdline'));
    for (const pid of readdirSync(`${rootPath}/proc`).filter((name) => /^\d+$/.test(name))) {
      const [name = '', rest = ''] = read(pid, 'stat').split(') ');
      const fields = rest.split(' ');
      const seconds = fields.slice(11, 15).reduce((all, ticks) => all + Number(ticks) / 100, 0);
      if (isOwn(pid)) sum.processes += (Number(fields[11]) + Number(fields[12])) / 100;
      if (isOwn(pid) || isOwn(fields[1] ?? '0')) sum.own += seconds;
      else if (/dockerd|containerd/.test(name)) sum.docker += seconds;
    }
  }
  return sum;
}
