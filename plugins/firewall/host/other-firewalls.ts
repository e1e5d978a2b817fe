/**
 * Opens the ports of sites in the host's other firewalls. An accept rule in the Trellis table cannot override their
 * drops, so ports are opened and closed again with the ufw or firewalld commands. An administrator's own rule for such
 * a port is left unchanged.
 */
import { isDeepStrictEqual } from 'node:util';
import { defaultRouteInterfaces } from '../../shared/uplinks.ts';
import type { Opening, State } from './files.ts';
import { mustRun, run, type Machine } from './machine.ts';
import type { StateFile } from '../../../daemon/system/state.ts';

const comment = 'trellis';

export interface Opened {
  readonly changes: readonly string[];
  /** Ports that an administrator's ufw rule blocks. */
  readonly denied: readonly number[];
}

interface Wanted {
  readonly ports: readonly number[];
  /** The interface that has the advertised address. */
  readonly link: string | null;
}

/**
 * Opens the desired ports in ufw or firewalld, and closes those that Trellis opened earlier and no longer needs.
 * Rejects with COMMAND_FAILED.
 */
export async function keepOpened(
  machine: Machine,
  state: StateFile<State>,
  wanted: Wanted,
): Promise<Opened> {
  const changes: string[] = [];
  const without = (one: Opening) => state.now.opened.filter((old) => !isDeepStrictEqual(old, one));
  for (const one of state.now.opened.filter(({ port }) => !wanted.ports.includes(port))) {
    await revertOpening(machine, one);
    await state.save({ opened: without(one) });
    changes.push(`rule for port ${one.port}/tcp removed from ${one.tool}`);
  }
  if (wanted.ports.length === 0) return { changes, denied: [] };
  const ufw = await closedByUfw(machine, wanted.ports);
  for (const one of [...ufw.closed, ...(await closedByFirewalld(machine, wanted))]) {
    // Record the port before opening it, because an unrecorded rule would never be removed.
    await state.save({ opened: [...without(one), one] });
    for (const words of openingCommands(one)) await mustRun(machine, words);
    changes.push(`port ${one.port}/tcp opened in ${one.tool}`);
  }
  return { changes, denied: ufw.denied };
}

/** Returns the commands that `keepOpened` would run, for display. Changes nothing. */
export async function openingsFor(machine: Machine, wanted: Wanted): Promise<readonly string[]> {
  const { closed } = await closedByUfw(machine, wanted.ports);
  const all = [...closed, ...(await closedByFirewalld(machine, wanted))];
  return all.map((one) => openingCommands(one)[0]!.join(' '));
}

function openingCommands({ tool, port, zone }: Opening): readonly (readonly string[])[] {
  if (tool === 'ufw') return [['ufw', 'allow', `${port}/tcp`, 'comment', comment]];
  // Change the runtime and permanent configuration separately. A reload would briefly remove the rules of Docker and
  // the services.
  const words = ['firewall-cmd', `--zone=${zone}`, `--add-port=${port}/tcp`];
  return [words, [...words, '--permanent']];
}

async function revertOpening(machine: Machine, { tool, port, zone }: Opening): Promise<void> {
  if (tool === 'ufw') {
    const added = await run(machine, ['ufw', 'show', 'added']);
    if (ufwRuleFor(added.stdout, port).isOurs)
      await mustRun(machine, ['ufw', 'delete', 'allow', `${port}/tcp`]);
    return;
  }
  const state = await run(machine, ['firewall-cmd', '--state']);
  if (state.isMissing) return;
  const words = [`--zone=${zone}`, `--remove-port=${port}/tcp`];
  if (state.code !== 0) {
    await mustRun(machine, ['firewall-offline-cmd', ...words]);
    return;
  }
  await mustRun(machine, ['firewall-cmd', ...words]);
  await mustRun(machine, ['firewall-cmd', ...words, '--permanent']);
}

async function closedByUfw(
  machine: Machine,
  ports: readonly number[],
): Promise<{ readonly closed: readonly Opening[]; readonly denied: readonly number[] }> {
  const { stdout } = await run(machine, ['ufw', 'status', 'verbose']);
  if (!/^Status: active/m.test(stdout)) return { closed: [], denied: [] };
  const added = await mustRun(machine, ['ufw', 'show', 'added']);
  const isOpenAnyway = /^Default: allow \(incoming\)/m.test(stdout);
  return {
    closed: ports
      .filter((port) => !isOpenAnyway && ufwRuleFor(added, port).action === '')
      .map((port) => ({ tool: 'ufw', port, zone: '' })),
    denied: ports.filter((port) => /^(deny|reject)$/.test(ufwRuleFor(added, port).action)),
  };
}

/**
 * Finds the first rule for this port and all clients in the output of `ufw show added`. Adding a Trellis rule would
 * replace it. Without such a rule, the action is ''.
 */
function ufwRuleFor(added: string, port: number): { action: string; isOurs: boolean } {
  const pattern = `^ufw (allow|deny|reject|limit) (?:log(?:-all)? )?${port}(?:/tcp)?(?: comment '(.*)')?$`;
  const [, action = '', ruleComment] = new RegExp(pattern, 'm').exec(added) ?? [];
  return { action, isOurs: action === 'allow' && ruleComment === comment };
}

async function closedByFirewalld(
  machine: Machine,
  { ports, link }: Wanted,
): Promise<readonly Opening[]> {
  if ((await run(machine, ['firewall-cmd', '--state'])).code !== 0) return [];
  const closed: Opening[] = [];
  for (const zone of await clientZones(machine, link))
    for (const port of ports) {
      const query = ['firewall-cmd', `--zone=${zone}`, `--query-port=${port}/tcp`];
      const isOpen =
        (await run(machine, query)).code === 0 ||
        (await run(machine, [...query, '--permanent'])).code === 0;
      if (!isOpen) closed.push({ tool: 'firewalld', port, zone });
    }
  return closed;
}

/**
 * Returns the firewalld zones that clients arrive in. They come through the advertised address or a default route, and
 * each interface has its own zone.
 */
async function clientZones(machine: Machine, link: string | null): Promise<ReadonlySet<string>> {
  const routed = await defaultRouteInterfaces((args) => run(machine, ['ip', ...args]));
  const links = new Set([...(link === null ? [] : [link]), ...routed]);
  const zones = new Set<string>();
  for (const name of links.size === 0 ? [''] : links) {
    const own = await run(machine, ['firewall-cmd', `--get-zone-of-interface=${name}`]);
    const zone =
      own.code === 0 ? own.stdout : await mustRun(machine, ['firewall-cmd', '--get-default-zone']);
    zones.add(zone.trim());
  }
  return zones;
}
