/** Runs one docker-proxy per IPv6 listener in a unit that does not depend on the daemon. See ADR 53. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { writeIfChanged } from '../../../daemon/system/atomic-file.ts';
import { programPath } from '../../../daemon/system/install-package.ts';
import { keepDomainLine } from '../../../daemon/system/selinux.ts';
import { orNull, readTextOrEmpty } from '../../../daemon/base/system-calls.ts';
import { Unit, type UnitDirs } from '../../shared/unit.ts';
import type { Timers } from '../../timers.ts';
import type { Ipv6Listener } from './ipv6-listeners.ts';
import type { PortBinding } from './reserved-ports.ts';

/** Docker's packages install docker-proxy in one of these directories, if not next to dockerd. */
const proxyDirs = '/usr/sbin:/usr/local/libexec/docker:/usr/libexec/docker:/usr/libexec';
/** A TCP connection takes six files. */
const filesMax = 1_048_576;
const startMsMax = 10_000;

/**
 * Keeps a proxy running for each word in the file `list`, and reads that file again for each line in the pipe `wake`. On
 * descriptor 3, docker-proxy reports 0 once it listens, or 1 and an error.
 */
const script = `#!/bin/sh
# Written by Trellis: relays published ports from IPv6 to IPv4.
set -u
run=$1
list=$(dirname "$0")/list
PATH=$PATH:${proxyDirs}
${keepDomainLine}
mkdir -p -m 700 "$run" && cd "$run" || exit 1
most=$(ulimit -H -n)
if [ "$most" = unlimited ] || [ "$most" -gt ${filesMax} ]; then most=${filesMax}; fi
ulimit -n "$most"
# Go reserves memory for each CPU that it may use.
export GOMAXPROCS=2

proxy() {
  # From here on, $! is a child of this subshell.
  : &
  trap 'kill -9 $!; wait; exit' TERM
  IFS=,
  set -- "$1.status" $1
  while :; do
    docker-proxy -proto "$2" -host-ip "$3" -host-port "$4" -container-ip "$5" -container-port "$6" 3>"$1" &
    wait $!
    code=$?
    grep -qx 1 "$1" || printf '1\\ndocker-proxy exited with code %s' $code >"$1"
    sleep 2 &
    wait $!
  done
}

stop_unlisted() {
  for file in *.proxy; do
    name=\${file%.proxy}
    case " $1 " in *" $name "*) continue ;; esac
    [ -e "$file" ] || continue
    read -r pid <"$file"
    if grep -qsF "$run" "/proc/$pid/cmdline"; then kill "$pid"; wait "$pid"; fi
    rm -f "$file" "$name.status"
  done
}

trap 'stop_unlisted ""; exit 0' TERM
rm -f loaded wake
stop_unlisted ''
mkfifo wake && exec 4<>wake || exit 1
echo $$ >ipv6.pid
while :; do
  wanted=$(cat "$list")
  stop_unlisted "$wanted"
  for name in $wanted; do
    [ ! -e "$name.proxy" ] || continue
    proxy "$name" 4>&- >/dev/null 2>&1 &
    echo $! >"$name.proxy"
  done
  printf %s "$wanted" >loaded
  read -r _ <&4
done
`;

export function proxyName({ protocol, address, port, target }: Ipv6Listener): string {
  return [protocol, address, port, ...target.split(':')].join();
}

export class ProxyUnit extends Unit {
  readonly #timers: Timers;
  readonly #listFile: string;

  constructor(dirs: UnitDirs, timers: Timers) {
    const listFile = join(dirs.stateDir, 'list');
    const limits = [`LimitNOFILE=${filesMax}`, 'TasksMax=infinity', 'OOMPolicy=continue'];
    super(
      {
        name: 'ipv6',
        description: 'published ports over IPv6',
        script,
        pidFile: 'ipv6.pid',
        stopSignal: 'SIGTERM',
        unitLines: ['After=trellis-forwarding.service', `ConditionPathExists=${listFile}`],
        serviceLines: ['RestartSec=500ms', ...limits],
      },
      dirs,
    );
    this.#timers = timers;
    this.#listFile = listFile;
  }

  /** The proxies keep running while Docker's package is reinstalled, so a unit that is set up stays in use. */
  get isAvailable(): boolean {
    const path = `${process.env['PATH'] ?? ''}:${proxyDirs}`;
    const hasProgram = this.isSetUp || programPath('docker-proxy', path) !== undefined;
    return hasProgram && process.getuid?.() === 0;
  }

  /** The names of the proxies that were last requested, also by a previous daemon. */
  listed(): readonly string[] {
    return readTextOrEmpty(this.#listFile).split(' ').filter(Boolean);
  }

  /** Returns where the proxies listen that have not failed. */
  listening(): readonly PortBinding[] {
    return this.listed().flatMap((name) => {
      const [protocol, address = '', port] = name.split(',');
      if (this.errorOf(name) !== null) return [];
      return { protocol: protocol === 'udp' ? 'udp' : 'tcp', address, port: Number(port) };
    });
  }

  /** Runs exactly these proxies, and waits until each new one listens or has failed. */
  async keep(names: readonly string[], signal?: AbortSignal): Promise<void> {
    if (names.length === 0 && !this.isSetUp) return;
    const list = names.join(' ');
    const hasChanged = await writeIfChanged(this.#listFile, list, 0o600);
    const isRunning = (await this.pid()) !== null;
    if (isRunning ? !hasChanged && this.#hasLoaded(list) : names.length === 0) return;
    if (isRunning) await orNull(writeFile(join(this.dirs.runDir, 'wake'), '\n', { flag: 'r+' }));
    else await this.start();
    await this.#timers.poll(
      { everyMs: 20, timeoutMs: startMsMax, signal },
      () => this.#hasLoaded(list) && names.every((name) => this.#statusOf(name) !== ''),
    );
  }

  /** Returns why a proxy is not listening, or null if it is. */
  errorOf(name: string): string | null {
    const [code, error] = this.#statusOf(name).split('\n');
    return code === '0' ? null : (error ?? 'docker-proxy has not started');
  }

  #statusOf(name: string): string {
    return readTextOrEmpty(join(this.dirs.runDir, `${name}.status`));
  }

  #hasLoaded(list: string): boolean {
    return readTextOrEmpty(join(this.dirs.runDir, 'loaded')) === list;
  }
}
