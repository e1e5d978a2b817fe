/** Reports the problems of network boot and of systems, and adds disks and versions to `host show`. */
import { recordPut, metalFactOf, metalRecords, versionName, runningVersion } from './records.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { type Symptom, objectRefs } from '../../daemon/base/problem.ts';
import { formatBytes } from '../../daemon/base/sizes.ts';
import { firstOf } from '../../crdt/listed.ts';
import { formatDuration } from '../../crdt/durations.ts';
import { provisionerRole } from './schema.ts';
import { provisionersOf } from './netboot/machines.ts';
import { latestSystemUpdate } from './service.ts';
import { systemStatus } from './systems/status.ts';
import { inventoryTopic } from '../../crdt/facts/inventory-fact.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { recoveryRole } from '../../daemon/member/blob-replicas.ts';

function updateIn(node: NodeApi, state: 'failed' | 'running') {
  return latestSystemUpdate(node) === null
    ? []
    : [systemStatus(node)].filter((one) => one.state === state);
}

function outdated(node: NodeApi, nowMs: number): readonly Symptom[] {
  return [...node.envView().systems.values()].flatMap(({ name, maxAgeMs }) => {
    const hosts = envMembers(node).filter((host) => {
      const running = runningVersion(node, host);
      return running?.system === name && nowMs - running.builtMs > maxAgeMs;
    });
    if (hosts.length === 0) return [];
    const text = `the system of ${firstOf(hosts.map((host) => host.name))} is more than ${formatDuration(maxAgeMs)} old`;
    return {
      subject: `system ${name}`,
      text,
      todo: `run \`trellis system build ${name}\` and \`trellis system update ${name}\``,
    };
  });
}

/** Both sides of a network partition can assign the same name or address. */
function duplicates(node: NodeApi): readonly Symptom[] {
  const claims = [...metalRecords(node.envView()).machines].flatMap(([id, { name, network }]) => {
    const isMember = () => node.hosts().some(({ meta }) => meta['machine'] === id);
    return [
      { id, claim: `name ${name}`, isSettled: isMember },
      ...(network ? [{ id, claim: `address ${network.address}`, isSettled: () => false }] : []),
    ];
  });
  return [...Map.groupBy(claims, ({ claim }) => claim)].flatMap(([subject, same]) =>
    same.length < 2 || same.every((one) => one.isSettled())
      ? []
      : {
          subject,
          text: `machines ${firstOf(same.map(({ id }) => id))} were given the same ${subject}`,
          todo: 'remove one with `trellis hw forget` or `trellis host remove`, and install it again',
        },
  );
}

export default defineHooks({
  roles: [provisionerRole, recoveryRole],
  checks: [
    {
      code: 'netboot',
      find: (node) =>
        provisionersOf(node).flatMap(({ host }) => {
          const { error, warning } = metalFactOf(node, host).provisioner ?? {};
          if (!error && !warning) return [];
          const text = `network boot on ${host.name}: ${error || warning}`;
          const todo =
            'remove the cause and run `trellis hw open` again, or run `trellis hw close`';
          return { subject: host.name, objects: objectRefs('host', [host]), text, todo };
        }),
    },
    { code: 'machine-conflict', find: duplicates },
    { code: 'system-age', find: outdated },
    {
      code: 'mirror-incomplete',
      find: (node) =>
        provisionersOf(node).flatMap(({ host }) =>
          (metalFactOf(node, host).incomplete ?? []).map((version) => ({
            subject: `${version} on ${host.name}`,
            text: `${host.name} cannot fetch all files of system ${version}`,
            todo: 'check its free disk space, and run `trellis mirror check`',
          })),
        ),
    },
    {
      code: 'system-update-failed',
      find: (node) =>
        updateIn(node, 'failed').map(({ summary }) => ({
          subject: 'system update',
          text: summary,
          todo: 'retry with `trellis system update`, or give up with `trellis system cancel`',
        })),
    },
    {
      code: 'system-update-stalled',
      find: (node) =>
        updateIn(node, 'running').flatMap(({ hosts }) =>
          hosts
            .filter(
              ({ name, state }) =>
                state !== 'current' &&
                node.hosts().some((one) => one.name === name && one.liveness === 'dead'),
            )
            .map(({ name }) => ({
              subject: name,
              objects: objectRefs('host', [name]),
              text: `the system update is waiting for ${name}, which is not responding`,
              todo: 'power-cycle the host, which boots its previous system, or remove it',
            })),
        ),
    },
  ],
  backgroundWork: (node) =>
    updateIn(node, 'running').map(({ summary }) => ({
      kind: 'system',
      name: 'update',
      summary: 'the operating system is being updated',
      details: summary,
    })),
  beforeHostRemoval: (context, { meta }) => {
    const id = meta['machine'] ?? '';
    const isKnown = metalRecords(context.node!.envView()).machines.has(id);
    return { puts: isKnown ? [recordPut('machine', id, null)] : [], warnings: [] };
  },
  hostDetails: (node, host) => {
    const disks = node.fact(inventoryTopic, host.node)?.value.disks ?? [];
    const lines = disks.map(({ name, sizeBytes, model, contents }) => {
      const parts = [formatBytes(sizeBytes), model, contents === '' ? 'no file system' : contents];
      return [`disk ${name}`, parts.filter(Boolean).join(', ')];
    });
    const status = metalFactOf(node, host).system;
    const running = status?.[status.booted];
    return {
      ...Object.fromEntries(lines),
      ...(running && {
        image: `${versionName(running)} on partition ${status.booted.toUpperCase()}`,
      }),
    };
  },
});
