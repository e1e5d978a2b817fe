/** Starts a new project that needs a GPU on a host that has one, because it could never leave a host where it cannot run. */
import { gpuDevices, lacksGpu } from '../../crdt/containers/gpus.ts';
import type { ComposeProject } from '../../crdt/compose/read.ts';
import type { ProjectGround } from '../operations/projects/project-answers.ts';
import type { firstHost } from './first-host.ts';

type StartHost = ReturnType<typeof firstHost>;

/** Returns `usual`, unless another host has to be chosen for its GPU. `ask` checks the hosts for paths. */
export async function withGpu(
  usual: StartHost,
  { services, bound, role }: ComposeProject & { readonly role: string | null },
  ask: (paths: readonly string[]) => Promise<ProjectGround>,
): Promise<StartHost> {
  const needsGpu = services.some(
    ({ fields }) => fields['gpus'] !== undefined && fields['follows'] !== undefined,
  );
  if (!needsGpu || bound.length > 0) return usual;
  const { hosts } = await ask(gpuDevices);
  const able = hosts.filter(({ roles }) => role === null || roles.includes(role));
  // A host with the files of an earlier project comes first, and an offline host may have some.
  if (able.some(({ hasFiles, isAlive }) => hasFiles || !isAlive)) return usual;
  const equipped = able.flatMap(({ name, lacks }) =>
    lacks === undefined || lacksGpu(lacks) ? [] : name,
  );
  const [host] = equipped;
  if (host === undefined || equipped.includes(usual.host ?? '')) return usual;
  return { host, notes: [`the project starts on ${host}, which has a GPU`] };
}
