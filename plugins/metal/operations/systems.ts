/** The commands that build, list and remove systems, and `mirror check`. */
import { join } from 'node:path';
import commands from '../commands.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { count, firstOf } from '../../../crdt/listed.ts';
import { agentOf, creationPuts, findVersion, save } from './common.ts';
import { metalFactOf, metalRecords, recordPut, versionName, metalTopic } from '../records.ts';
import { latestSystemUpdate } from '../service.ts';
import { systemStatus } from '../systems/status.ts';
import { knownMachines } from '../netboot/machines.ts';
import {
  completeMirror,
  installedPackages,
  mirrorHosts,
  packageChanges,
} from '../systems/mirror.ts';
import type { MetalAnswer, MirrorRow } from '../answers.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import { isoTime } from '../../../daemon/base/format-time.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { removalPuts } from '../../../daemon/operations/desired/remove-objects.ts';

/** Older versions are removed when no host has them any more. */
const versionsKept = 3;

export function systemOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['system build'], {
      privilege: () => 'build a system as root',
      run: (context, given) => buildVersion(tools, context, given),
    }),
    handle(commands['system ls'], (context, given) => {
      const node = nodeOf(context, given);
      const status = systemStatus(node);
      const versions = metalRecords(node.envView()).versions.map(
        ({ system, number, release, builtMs, sizeBytes }) => ({
          system,
          number,
          release,
          sizeBytes,
          builtAt: isoTime(builtMs),
          hosts: status.hosts.filter(({ running }) => running === versionName({ system, number }))
            .length,
        }),
      );
      return {
        ...status,
        names: [...node.envView().systems.keys()],
        versions: versions.toSorted((a, b) => a.system.localeCompare(b.system)),
      };
    }),
    handle(commands['system diff'], async (context, { name, from, to }) => {
      const [node, { blobs }] = [nodeOf(context), context];
      const after = findVersion(node, name, to);
      const before =
        from === undefined
          ? metalRecords(node.envView()).versions.find(
              (one) => one.system === name && one.number < after.number,
            )
          : findVersion(node, name, from);
      return packageChanges(
        before ? await installedPackages(blobs, before) : [],
        await installedPackages(blobs, after),
      );
    }),
    systemRemove,
    mirrorCheck(tools),
  ];
}

function versionsInUse(node: NodeApi): ReadonlySet<string> {
  const onHosts = envMembers(node)
    .map((host) => metalFactOf(node, host).system)
    .flatMap((one) => [one?.a, one?.b]);
  const pending = knownMachines(node).map(({ approval, host }) =>
    host ? null : approval?.version,
  );
  return new Set(
    [...onHosts, ...pending, latestSystemUpdate(node)?.version].flatMap((one) =>
      one ? versionName(one) : [],
    ),
  );
}

export async function buildVersion(
  tools: HostTools,
  context: OperationContext,
  { name, offline }: { readonly name: string; readonly offline: boolean },
): Promise<MetalAnswer> {
  const node = nodeOf(context);
  if (name !== 'default' && !node.envView().systems.has(name))
    refuse(
      `there is no system ${name}`,
      'define it in the `systems` section of a file, and run `trellis apply`',
    );
  const base = offline ? findVersion(node, name) : undefined;
  const dir = join((await agentOf(tools)).context.store.pluginDir(metalTopic), 'build');
  if (!node.envView().systems.has(name))
    await save(context, 'create system default', creationPuts(context, 'system', { name }));
  const system =
    node.committedPlan()?.inputs.systems?.find((one) => one.name === name) ??
    refuse(`system ${name} is saved but not applied`, 'check `trellis plan`');
  if (base && base.release !== system.release)
    refuse(`the mirror has Debian ${base.release}`, 'build without --offline');
  const built = await (await import('../systems/build.ts')).buildSystem(context, system, dir, base);
  const older = metalRecords(node.envView()).versions.filter((one) => one.system === name);
  const version = {
    ...built,
    system: name,
    number: (older[0]?.number ?? 0) + 1,
    release: system.release,
    keep: [...(system.keep ?? [])],
    options: [...(system.kernelOptions ?? [])],
    builder: node.self.host,
    builtMs: context.clock.wallMs(),
  };
  const expired = new Set(older.slice(versionsKept - 1).map(versionName)).difference(
    versionsInUse(node),
  );
  await save(context, `build system ${versionName(version)}`, [
    recordPut('version', versionName(version), version),
    ...[...expired].map((one) => recordPut('version', one, null)),
  ]);
  const next =
    older.length === 0
      ? 'Add machines with `trellis hw open`.'
      : `Roll it out with \`trellis system update ${name}\`.`;
  return { plan: [`Built ${versionName(version)} (${formatBytes(built.sizeBytes)}). ${next}`] };
}

function mirrorCheck(tools: HostTools): Operation {
  return handle(commands['mirror check'], async (context, { here }) => {
    if (here)
      return await completeMirror((await agentOf(tools)).context, {
        isThorough: true,
        signal: context.signal,
      });
    const node = nodeOf(context);
    const { versions } = metalRecords(node.envView());
    const hosts = new Map(
      versions.flatMap((one) => mirrorHosts(node, one)).map((host) => [host.id, host]),
    );
    const rows: MirrorRow[] = [];
    for (const host of hosts.values()) {
      const isAlive = host.liveness === 'alive';
      context.progress(
        isAlive ? `checking ${host.name}` : `skipping ${host.name}, which is not responding`,
      );
      if (isAlive)
        rows.push(...(await runOn(context, host, callOf('mirror/check', { here: true }))));
    }
    for (const version of versions.map(versionName))
      if (rows.every((row) => row.version !== version))
        rows.push({ host: '', version, files: 0, repaired: [], missing: ['all files'] });
    return rows;
  });
}

const systemRemove: Operation = handle(commands['system rm'], async (context, { name, dryRun }) => {
  const node = nodeOf(context);
  const versions = metalRecords(node.envView())
    .versions.filter(({ system }) => system === name)
    .map(versionName);
  const users = systemStatus(node).hosts.filter(({ running }) => versions.includes(running));
  if (users.length > 0)
    refuse(
      `system ${name} runs on ${firstOf(users.map((one) => one.name))}`,
      'move them with `trellis system update OTHER --host HOST`',
    );
  const isDefined = node.envView().systems.has(name) || versions.length === 0;
  const puts = [
    ...(isDefined ? removalPuts(node.envView(), 'system', name) : []),
    ...versions.map((one) => recordPut('version', one, null)),
  ];
  await save(context, `remove system ${name}`, puts, dryRun);
  const verb = dryRun ? 'remove' : 'Removed';
  return { plan: [`${verb} system ${name} with ${count(versions.length, 'version')}`] };
});
