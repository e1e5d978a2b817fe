/** The steps of `trellis project import-dir` that run on the project's host. A copy gets its final name only when it is exact. */
import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  importedDirectories,
  importName,
  importsDirectory,
} from '../../crdt/compose/imported-paths.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { bytesIn } from '../../daemon/system/disk-usage.ts';
import { requireProgram } from '../shared/installation.ts';
import { resolveLinks } from '../shared/resolve-links.ts';
import { mustRunTool } from '../../daemon/system/tools.ts';
import { backingPathOf, primariesOf, whileGrowing } from '../storage/service.ts';
import type { CopyStepAnswer } from './answers.ts';
import { copyLastChanges, copyWhileRunning, requireSpace, type Sources } from './copy.ts';
import { servicesOf } from './journal.ts';
import { locate } from './import-rules.ts';
import { inspectContainers, isManaged, type Container } from './originals.ts';
import { assertUnshared } from './survey.ts';
import { selfHost } from '../../daemon/member/self.ts';
import { findStorage } from '../../daemon/health/state/replicas.ts';

export interface Step {
  readonly step: 'measure' | 'copy' | 'finish' | 'measure-original' | 'quarantine';
  readonly project: string;
  readonly paths: readonly string[];
  /** Identifies one run of the command. */
  readonly run: string;
  readonly sinceMs?: number | undefined;
}

const stagingPrefix = '.trellis-import-';
/** The storage directories that a step is changing. */
const busy = new Set<string>();

export async function runStep(context: OperationContext, given: Step): Promise<CopyStepAnswer> {
  const [node, { project, paths, step }] = [nodeOf(context), given];
  const storage = findStorage(node, project);
  if (!primariesOf(node, storage).some(({ id }) => id === node.self.host))
    refuse(`${project} no longer runs on ${selfHost(node).name}`, 'try again');
  const root = await resolveLinks(storage.path);
  const target = join(root, stagingPrefix + given.run);
  const isMounted = (): boolean =>
    importedDirectories(servicesOf(node, project)).some((one) => paths.includes(one));
  if (step === 'quarantine') {
    // A canceled step may still be ending, and this host may not have the caller's edit yet.
    const isIdle = (): boolean => !busy.has(root) && !isMounted();
    if (!(await context.timers.poll({ everyMs: 200, timeoutMs: 30_000 }, isIdle)))
      refuse(`the copy in ${root} is in use`, 'see `trellis history`');
    await rm(target, { recursive: true, force: true });
    return { kept: await setAside(context, root, paths) };
  }
  const place = { root, services: servicesOf(node, project), host: selfHost(node).name };
  const sources = new Map<string, string>();
  for (const path of paths) sources.set(importName(path), await locate(path, place));
  if (step === 'measure-original') {
    const sizes = await Promise.all([...sources.values()].map(bytesIn));
    return { bytes: sizes.reduce((sum, bytes) => sum + bytes, 0) };
  }
  if (isMounted())
    refuse(`${project} has already imported ${paths.join(' or ')}`, 'see `trellis history`');
  if (step === 'measure') {
    // The containers of Trellis are known from the configuration.
    await assertNoWriter(paths, sources, (container) => !isManaged(container));
    return { bytes: await measure(root, sources) };
  }
  if (busy.has(root))
    refuse(`another import into ${project} is in progress`, 'wait until it has ended');
  busy.add(root);
  try {
    return await (step === 'copy' ? copy : finish)(context, given, { root, target, sources });
  } catch (error) {
    await rm(target, { recursive: true, force: true });
    throw error;
  } finally {
    busy.delete(root);
  }
}

async function measure(root: string, sources: Sources): Promise<number> {
  return await requireSpace(sources, await backingPathOf(root));
}

interface Places {
  readonly root: string;
  readonly target: string;
  readonly sources: Sources;
}

async function copy(
  context: OperationContext,
  _: Step,
  { root, target, sources }: Places,
): Promise<CopyStepAnswer> {
  await requireProgram({ program: 'rsync', purpose: 'copy the data' });
  for (const name of await readdir(root))
    if (name.startsWith(stagingPrefix)) await rm(join(root, name), { recursive: true });
  const bytes = await measure(root, sources);
  await mkdir(target, { mode: 0o700 });
  const sinceMs = await whileGrowing(context, { root, bytes }, (signal) =>
    copyWhileRunning(context, { sources, target, signal }),
  );
  return { sinceMs };
}

async function finish(
  context: OperationContext,
  { paths, sinceMs = 0 }: Step,
  { root, target, sources }: Places,
): Promise<CopyStepAnswer> {
  if (!existsSync(target)) refuse('another import has replaced the copy', 'try again');
  await assertNoWriter(paths, sources);
  await whileGrowing(context, { root, bytes: 0 }, (signal) =>
    copyLastChanges(context, { sources, target, signal }, sinceMs),
  );
  await assertNoWriter(paths, sources);
  const kept = await setAside(context, root, paths);
  await mkdir(join(root, importsDirectory), { recursive: true, mode: 0o755 });
  for (const name of sources.keys())
    await rename(join(target, name), join(root, importsDirectory, name));
  await rm(target, { recursive: true });
  await mustRunTool('sync', ['-f', root], { timeoutMs: 3_600_000 });
  return { kept };
}

async function assertNoWriter(
  paths: readonly string[],
  sources: Sources,
  isChecked: (container: Container) => boolean = () => true,
): Promise<void> {
  // The engine reports a mount by the path that it was given, which may be a symbolic link.
  const watched = new Map([...sources, ...paths.map((path) => [path, path] as const)]);
  assertUnshared((await inspectContainers()).filter(isChecked), watched);
}

/** Moves copies to where `apply` does not find them, and returns their new paths. */
async function setAside(
  context: OperationContext,
  root: string,
  paths: readonly string[],
): Promise<readonly string[]> {
  const kept: string[] = [];
  for (const name of paths.map(importName)) {
    const from = join(root, importsDirectory, name);
    if (!existsSync(from)) continue;
    const to = join(root, `former-import-${context.clock.wallMs()}`, name);
    await mkdir(dirname(to), { recursive: true, mode: 0o700 });
    await rename(from, to);
    kept.push(to);
  }
  return kept;
}
